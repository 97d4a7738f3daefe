package health

import (
	"encoding/base64"
	"errors"
	"fmt"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/sshkeys"
)

// TestBackupsAfterChangeOfPerson: alice has the only recipient key, and logs in with it.
func TestBackupsAfterChangeOfPerson(t *testing.T) {
	_, old, err := sshkeys.Generate(cluster.DefaultSSHKey, "test")
	other, otherErr := age.GenerateX25519Identity()
	if err = errors.Join(err, otherErr); err != nil {
		t.Fatal(err)
	}
	fresh := statetest.SSHKey(2, "alice")
	key := old.Type + " " + base64.StdEncoding.EncodeToString(old.Blob)

	for name, c := range map[string]struct {
		next *state.Admin
		want string
	}{
		"further login":          {&state.Admin{Name: "alice", SSH: []cluster.SSHKey{old, fresh}, Recipient: key}, "current [] []"},
		"new login":              {&state.Admin{Name: "alice", SSH: []cluster.SSHKey{fresh}, Recipient: key}, "outdated [revocation] [backup-no-recipient]"},
		"removal":                {nil, "outdated [revocation] [backup-no-recipient]"},
		"both keys replaced":     {&state.Admin{Name: "alice", SSH: []cluster.SSHKey{fresh}, Recipient: other.Recipient().String()}, "outdated [revocation] []"},
		"unusable new key":       {&state.Admin{Name: "alice", SSH: []cluster.SSHKey{fresh}, Recipient: "age1alice"}, "outdated [revocation] [backup-no-recipient]"},
		"recipient key given up": {&state.Admin{Name: "alice", SSH: []cluster.SSHKey{old}}, "outdated [revocation] []"},
	} {
		l := statetest.New(t)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelRevokedRecipients})
		l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{old}, Recipient: key}})

		// The backup is dated after the change, as by a wrong clock.
		note := DescribeBackup(l.S, l.S.Head().Version, 9, l.Now.AddDate(1, 0, 0))
		l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: c.next})

		b := assessBackup(l.S, map[cluster.NodeID]readiness.Node{statetest.ID(1): {Backup: note}})
		if got := fmt.Sprintf("%s %s %s", b.State, b.Newer, listCodes(WarnOfNoRecipient(l.S, l.Now))); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// TestRecoveryKeyForRevokedLogin: the login was revoked before the recovery key was encrypted to it.
func TestRecoveryKeyForRevokedLogin(t *testing.T) {
	key := statetest.SSHKey(1, "bob")
	g := statetest.Genesis()
	g.FeatureLevel, g.Recipients = cluster.FeatureLevel, []string{key.Fingerprint()}
	l := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}
	l.Do(state.KindGenesis, g)
	l.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", SSH: []cluster.SSHKey{key}}})
	l.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
	l.S.RecoveryRecipients.Keys[0].Person = ""

	if got := assessRecoveryKey(l.S, l.Now); got.State != readiness.Outdated || got.Recipients[0].Person != "bob" {
		t.Errorf("got %+v, want an outdated key that bob can open", got)
	}
}
