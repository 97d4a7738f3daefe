package jobs

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/backup"
	"rolekey/masterd/health"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// newLockedWorld returns a cluster with autolock and the given people.
func newLockedWorld(t *testing.T, people ...teamfile.Person) *world {
	w := newWorld(t, 1, 1)
	w.finish(w.submit(w.planTeam(people...)))
	w.do(state.KindLock, state.LockChange{On: new(true)})
	return w
}

// listStillRecipients returns the holders of the revoked keys that are listed as recipient keys.
func (w *world) listStillRecipients() (names []string) {
	s := w.State()
	for _, e := range access.ListRemaining(access.Input{State: s, Revocations: s.ListRevocations(), Now: w.Now()}) {
		if e.Reason == remaining.StillRecipient {
			names = append(names, e.Holder.Name)
		}
	}
	return names
}

func makeLogin(name string, key cluster.SSHKey) teamfile.Person {
	return teamfile.Person{Name: name, Keys: []teamfile.Key{{SSHKey: key}}}
}

// TestLastRecipientIsKept: a change that takes the revoked key out of its holder's record keeps it for
// unlocking alone.
func TestLastRecipientIsKept(t *testing.T) {
	old, fresh := personalKey(t), personalKey(t)
	bob := makeLogin("bob", personalKey(t))

	for name, change := range map[string]recipientChange{
		"removal":              modifyPerson("alice", `"remove":true`),
		"no recipient key":     modifyPerson("alice", `"recipient":"","ssh":`+keyJSON(t, fresh)),
		"removal by team file": applyPeople(bob),
		"line deleted":         applyPeople(makeLogin("alice", fresh), bob),
	} {
		t.Run(name, func(t *testing.T) {
			w := newLockedWorld(t, makeMember("alice", old, old), bob)
			if err := ops.CheckAdminRemoval(w.State(), ops.AdminRequest{Name: "alice", Remove: true}, w.Now()); err != nil {
				t.Errorf("the remote API refuses a removal: %v", err)
			}
			if j := w.finish(w.submit(change(w, true))); j.Status != state.JobSuccess || len(w.State().Lock.Kept) > 0 {
				t.Fatalf("the dry run is %s, and the lock is %+v: %s", j.Status, w.State().Lock, j.OpResult[0])
			}
			for _, log := range w.runTwice(change) {
				if !strings.Contains(log, "backups need --recipient") {
					t.Errorf("want the backups to be mentioned, got:\n%s", log)
				}
			}

			s := w.State()
			if got := listRecipientNames(s.Recipients(), old); got != "alice" || len(s.Lock.Kept) != 1 || !slices.Equal(w.listStillRecipients(), []string{"alice"}) {
				t.Errorf("the key unlocks for %q, and is listed for %q", got, w.listStillRecipients())
			}
			if to, err := backup.Administrators(s, w.Now()); err == nil || len(health.WarnOfNoRecipient(s, w.Now())) == 0 {
				t.Errorf("a backup is encrypted to %q, want an error and a warning in the status", to.Names)
			}
		})
	}
}

// TestRevokedKeyOfferedForLastRecipient: the change that revokes alice's login also offers that key in
// place of the only recipient key.
func TestRevokedKeyOfferedForLastRecipient(t *testing.T) {
	old, fresh, present := personalKey(t), personalKey(t), personalKey(t)
	for name, change := range map[string]recipientChange{
		"command":   modifyPerson("alice", `"ssh":`+keyJSON(t, fresh)+`,"recipient":"`+formatRecipient(old)+`"`),
		"team file": applyPeople(makeMember("alice", fresh, old)),
	} {
		t.Run(name, func(t *testing.T) {
			w := newLockedWorld(t, makeMember("alice", old, present))
			w.runTwice(change)
			w.runTwice(change)
			if a := w.State().Admin("alice"); !a.SSH[0].Equal(fresh) || a.Recipient != formatRecipient(present) {
				t.Errorf("got %+v, want the new login and the present recipient key", a)
			}
		})
	}
}

// TestKeptKeyIsLoginAgain: a key that unlocks without being registered is listed, whoever logs in with
// it. While it is revoked, it cannot be made the unlock key.
func TestKeptKeyIsLoginAgain(t *testing.T) {
	old := personalKey(t)
	w := newLockedWorld(t, makeMember("alice", old, old), makeLogin("bob", personalKey(t)))
	w.runTwice(modifyPerson("alice", `"remove":true`))
	if _, err := ops.NewProofKey().PlanLock(w.State(), wire.LockSet{Shared: formatRecipient(old)}, false, w.Now()); err == nil {
		t.Error("the revoked key is accepted as the unlock key")
	}

	w.runTwice(modifyPerson("bob", `"add_ssh":`+keyJSON(t, old)))
	if got := w.listStillRecipients(); !slices.Equal(got, []string{"alice"}) {
		t.Errorf("as bob's login, the key is listed for %q, want alice", got)
	}

	w.runTwice(modifyPerson("bob", `"recipient":"`+formatRecipient(old)+`"`))
	if got := listRecipientNames(w.State().Recipients(), old); got != "bob" || len(w.listStillRecipients()) > 0 {
		t.Errorf("once registered, the key unlocks for %q, and is listed for %q", got, w.listStillRecipients())
	}
}

// TestRecipientThatWasNoLogin: the status does not warn if such a key goes, even with its holder's login.
func TestRecipientThatWasNoLogin(t *testing.T) {
	w := newWorld(t, 1, 1)
	w.finish(w.submit(w.planTeam(makeMember("alice", personalKey(t), personalKey(t)), makeLogin("bob", personalKey(t)))))
	w.runTwice(modifyPerson("alice", `"remove":true`))
	if got := health.WarnOfNoRecipient(w.State(), w.Now()); len(got) > 0 {
		t.Errorf("got %+v, want no warning", got)
	}
}
