package state_test

import (
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func formatAsRecipient(k cluster.SSHKey) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
}

func newLabAt(t *testing.T, level int) *statetest.Lab {
	t.Helper()
	l := people(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	return l
}

func putAdmin(l *statetest.Lab, a state.Admin) {
	l.Do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
}

func describeRecipients(s *state.State) string {
	listNames := func(list []state.Recipient) (names []string) {
		for _, r := range list {
			names = append(names, r.Name)
		}
		return names
	}
	revoked, valid := s.SplitRecipients(s.ListRegisteredRecipients())
	return fmt.Sprintf("valid %s, revoked %s, kept %s", listNames(valid), listNames(revoked), listNames(s.Lock.Kept))
}

// TestRevokedRecipientsByLevel: carol and the unlock key use the key with which bob logs in. Below the
// level, his removal changes neither.
func TestRevokedRecipientsByLevel(t *testing.T) {
	l := newLabAt(t, state.LevelRevokedRecipients-1)
	bob := person("bob", 1)
	key := formatAsRecipient(bob.SSH[0])
	want := func(step, text string) {
		t.Helper()
		if got := describeRecipients(l.S); got != text {
			t.Fatalf("%s: got %s, want %s", step, got, text)
		}
	}

	putAdmin(l, bob)
	putAdmin(l, state.Admin{Name: "carol", Recipient: key})
	l.Do(state.KindLock, state.LockChange{On: new(true), Shared: &key})
	l.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
	want("below the level", "valid [], revoked [_unlock-key carol], kept []")
	if !l.S.NeedsRevokedRecipients(l.Now) || l.S.Lock.Generation != 1 || !l.S.Revocations.Last.IsZero() {
		t.Fatalf("below the level, the lock is %+v, and the last revocation is %s", l.S.Lock, l.S.Revocations.Last)
	}

	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelRevokedRecipients})
	putAdmin(l, state.Admin{Name: "carol"})
	want("at the level", "valid [], revoked [], kept [_unlock-key carol]")

	putAdmin(l, state.Admin{Name: "dave", Recipient: "age1dave", Until: l.Now.Add(-time.Hour)})
	want("an expired person has a key", "valid [dave], revoked [], kept [_unlock-key carol]")

	generation := l.S.Lock.Generation
	putAdmin(l, state.Admin{Name: "erin", Recipient: "age1erin"})
	want("another key", "valid [dave erin], revoked [], kept []")
	if k := l.S.Revocations.Recipients[0]; k.Holder.Name != "bob" || k.Generation != generation+1 {
		t.Errorf("the removed key's record is %+v, want bob and generation %d", k, generation+1)
	}
}

func TestKeptRecipientEndsWithAutolock(t *testing.T) {
	l := newLabAt(t, state.LevelRevokedRecipients)
	bob := person("bob", 1)
	bob.Recipient = formatAsRecipient(bob.SSH[0])
	putAdmin(l, bob)
	l.Do(state.KindLock, state.LockChange{On: new(true)})
	l.Do(state.KindAdmin, state.AdminChange{Name: "bob"})

	l.Do(state.KindLock, state.LockChange{On: new(false)})
	if _, err := l.Try(state.KindLock, state.LockChange{On: new(true)}); err == nil {
		t.Errorf("autolock is on again with %s, want a refusal", describeRecipients(l.S))
	}
}

// TestLoginThatIsNotRevoked: a key stays a recipient key while it is in a person's record, even if it is
// in no map.
func TestLoginThatIsNotRevoked(t *testing.T) {
	l := newLabAt(t, state.LevelRevokedRecipients)
	bob := person("bob", 1)
	bob.Recipient = formatAsRecipient(bob.SSH[0])
	bob.FromNodes = []cluster.NodeID{statetest.ID(3)}
	bob.Until = l.Now.Add(time.Hour)
	putAdmin(l, bob)
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)})
	putAdmin(l, person("carol", 1))

	if got, want := describeRecipients(l.S), "valid [bob], revoked [], kept []"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for at, want := range map[time.Time]int{l.Now: 0, bob.Until: 1} {
		if got := l.S.FindEndedLogins(at, bob.SSH[0].Fingerprint()); len(got) != want {
			t.Errorf("at %s, the ended logins are %v, want %d", at, got, want)
		}
	}
}

func TestHasRevokedSince(t *testing.T) {
	setUser := func(password string, p cluster.Permission) func(*statetest.Lab) {
		return func(l *statetest.Lab) {
			l.Do(state.KindRAPIUser, state.RAPIUserChange{Name: "monitor", Permission: p, Hash: cluster.NewSecret([]byte(password))})
		}
	}
	setCert := func(p cluster.Permission) func(*statetest.Lab) {
		return func(l *statetest.Lab) {
			l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "erin", Permission: p, Digest: cluster.DigestOf([]byte("c")), NotAfter: l.Now.Add(time.Hour)})
		}
	}
	setUntil := func(name string, d time.Duration) func(*statetest.Lab) {
		return func(l *statetest.Lab) {
			a := person(name, 1)
			a.Until = l.Now.Add(d)
			putAdmin(l, a)
		}
	}
	const password = "the hash of the first password"

	for name, c := range map[string]struct {
		change func(*statetest.Lab)
		want   bool
	}{
		"removed person":            {func(l *statetest.Lab) { l.Do(state.KindAdmin, state.AdminChange{Name: "bob"}) }, true},
		"removed node":              {func(l *statetest.Lab) { l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)}) }, true},
		"removed certificate":       {func(l *statetest.Lab) { l.Do(state.KindAdmin, state.AdminChange{Name: "erin"}) }, true},
		"certificate may only read": {setCert(cluster.PermissionRead), true},
		"removed user":              {setUser("", ""), true},
		"new password":              {setUser("the hash of another password", cluster.PermissionWrite), true},
		"user may only read":        {setUser(password, cluster.PermissionRead), true},
		"earlier expiry":            {setUntil("bob", time.Hour), true},
		"later expiry":              {setUntil("bob", 3*time.Hour), false},
		"new person with an expiry": {setUntil("carol", time.Hour), false},
		"user may do more":          {setUser(password, cluster.PermissionAdmin), false},
		"new node":                  {func(l *statetest.Lab) { l.Add(4) }, false},
		"promotion":                 {func(l *statetest.Lab) { l.Promote(2) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLabAt(t, state.LevelRevokedRecipients)
			setUntil("bob", 2*time.Hour)(l)
			setUser(password, cluster.PermissionWrite)(l)
			setCert(cluster.PermissionAdmin)(l)

			backup := l.S.Head().Version
			c.change(l)
			if got := l.S.HasRevokedSince(backup); got != c.want || l.S.HasRevokedSince(l.S.Head().Version) {
				t.Errorf("got %t, want %t, and false for the newest map", got, c.want)
			}
		})
	}
}

// TestRecoverKeptRecipient: an outdated state keeps a revoked key for unlocking only if the newest map
// still confirms that.
func TestRecoverKeptRecipient(t *testing.T) {
	l := newLabAt(t, state.LevelRevokedRecipients)
	bob := person("bob", 1)
	bob.Recipient = formatAsRecipient(bob.SSH[0])
	putAdmin(l, bob)
	l.Do(state.KindLock, state.LockChange{On: new(true)})
	withLogin := l.S
	l.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
	withKept := l.S
	want := func(step string, old *state.State, text string) {
		t.Helper()
		if got := describeRecipients(mustRecover(t, old, revival(l, 1))); got != text {
			t.Errorf("%s: got %s, want %s", step, got, text)
		}
	}

	l.Add(4)
	want("before the revocation", withLogin, "valid [], revoked [], kept [bob]")
	want("the key is still kept", withKept, "valid [], revoked [], kept [bob]")

	putAdmin(l, state.Admin{Name: "carol", Recipient: "age1carol"})
	want("the key has gone since", withKept, "valid [], revoked [], kept []")
}
