package roles_test

import (
	"encoding/base64"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/backup"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/sshkeys"
)

// TestRevokedRecipientIsDropped: the plan drops the key. If it is the last one that can unlock, the state
// keeps it for that, and no backup is encrypted to it.
func TestRevokedRecipientIsDropped(t *testing.T) {
	generate := func() cluster.SSHKey {
		_, key, err := sshkeys.Generate(cluster.DefaultSSHKey, "test")
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	old, fresh := generate(), generate()
	recipient := old.Type + " " + base64.StdEncoding.EncodeToString(old.Blob)
	file := roles.TeamRequest{People: []teamfile.Person{{Name: "alice", Keys: []teamfile.Key{{SSHKey: fresh}}, Recipient: recipient}}}

	for _, locks := range []bool{false, true} {
		l := statetest.New(t)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelRevokedRecipients})
		l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{old}, Recipient: recipient}})
		l.Do(state.KindLock, state.LockChange{On: &locks})

		one, err := roles.PlanAdmin(l.S, roles.AdminRequest{Name: "alice", RemoveSSH: []string{"all"}, Force: true}, false, l.Now)
		if err != nil || one.Next.Recipient != "" {
			t.Fatalf("autolock %t: the plan is %+v, and the error %v", locks, one.Next, err)
		}

		team, err := roles.PlanTeam(l.S, file, l.Now)
		if err != nil {
			t.Fatal(err)
		}
		l.Do(state.KindAdmins, team.MakeCommand(l.S))
		if got := l.S.Admin("alice").Recipient; got != "" || (len(l.S.Lock.Kept) > 0) != locks {
			t.Errorf("autolock %t: the recipient key is %q, and %v are kept", locks, got, l.S.Lock.Kept)
		}
		if to, err := backup.Administrators(l.S, l.Now); err == nil {
			t.Errorf("autolock %t: a backup is encrypted to %q, want an error", locks, to.Names)
		}
		if again, err := roles.PlanTeam(l.S, file, l.Now); err != nil || len(again.People) > 0 {
			t.Errorf("autolock %t: the second run plans %+v, and returns %v", locks, again.People, err)
		}
	}
}
