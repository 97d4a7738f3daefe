package jobs

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/backup"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

const keptRecipient = "a revoked key stays a recipient key"

func formatRecipient(k cluster.SSHKey) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
}

func makeMember(name string, login, recipient cluster.SSHKey) teamfile.Person {
	return teamfile.Person{Name: name, Keys: []teamfile.Key{{SSHKey: login}}, Recipient: formatRecipient(recipient)}
}

// listRecipientNames returns the names under which key is among the keys in list.
func listRecipientNames(list []state.Recipient, key cluster.SSHKey) string {
	var names []string
	for _, r := range list {
		if r.Key == formatRecipient(key) {
			names = append(names, r.Name)
		}
	}
	return strings.Join(names, " ")
}

// recipientChange returns the operation that changes people, or its dry run.
type recipientChange func(w *world, dry bool) string

func modifyPerson(name, fields string) recipientChange {
	return func(_ *world, dry bool) string {
		if dry {
			return admin(name, fields+`,"dry_run":true`)
		}
		return admin(name, fields)
	}
}

func applyPeople(people ...teamfile.Person) recipientChange {
	return func(w *world, dry bool) string {
		_, req, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: wire.Team{People: people}}, false, w.Now())
		if err != nil {
			w.t.Fatal(err)
		}
		op, err := ops.ClusterAdminApply.Encode(req, opcode.Options{DryRun: dry})
		if err != nil {
			w.t.Fatal(err)
		}
		return string(op.Body)
	}
}

// runTwice runs the dry run of a change and then the change. It returns the two logs.
func (w *world) runTwice(change recipientChange) (logs []string) {
	w.t.Helper()
	for _, dry := range []bool{true, false} {
		j := w.finish(w.submit(change(w, dry)))
		if j.Status != state.JobSuccess {
			w.t.Fatalf("dry run %t: the job is %s: %s %s", dry, j.Status, j.Error, j.OpResult[0])
		}
		logs = append(logs, logOf(j))
	}
	return logs
}

// TestRevokedLoginIsNoRecipient: alice logs in and decrypts with one key. Bob has two keys, and carol
// decrypts with the key with which he logs in. Dave and erin share a recipient key.
func TestRevokedLoginIsNoRecipient(t *testing.T) {
	alice, bob, carol, dave, erin := personalKey(t), personalKey(t), personalKey(t), personalKey(t), personalKey(t)
	bobs, team, fresh := personalKey(t), personalKey(t), personalKey(t)
	others := []teamfile.Person{makeMember("bob", bob, bobs), makeMember("carol", carol, bob), makeMember("dave", dave, team), makeMember("erin", erin, team)}
	apply := func(first ...teamfile.Person) recipientChange { return applyPeople(append(first, others...)...) }

	const dropped = "revoked as a login cannot be a recipient key"
	for _, c := range []struct {
		name    string
		change  recipientChange
		key     cluster.SSHKey
		keepers string // who has key as a recipient key afterwards
		warning string // in the job's log
	}{
		{"new SSH key", modifyPerson("alice", `"ssh":`+keyJSON(t, fresh)), alice, "", dropped},
		{"only SSH key removed", modifyPerson("alice", `"remove_ssh":["all"]`), alice, "", dropped},
		{"the old key is given again", modifyPerson("alice", `"ssh":`+keyJSON(t, fresh)+`,"recipient":"`+formatRecipient(alice)+`"`), alice, "", dropped},
		{"another person's recipient key", modifyPerson("bob", `"remove":true`), bob, "", dropped},
		{"removal", modifyPerson("alice", `"remove":true`), alice, "", ""},
		{"both keys replaced", modifyPerson("alice", `"ssh":`+keyJSON(t, fresh)+`,"recipient":"`+formatRecipient(fresh)+`"`), alice, "", ""},
		{"new SSH key in a team file", apply(makeMember("alice", fresh, alice)), alice, "", ""},
		{"no SSH key in a team file", apply(teamfile.Person{Name: "alice", Recipient: formatRecipient(alice)}), alice, "", ""},
		{"key moves from logins to another's recipient key", apply(makeMember("frank", fresh, alice)), alice, "", ""},
		{"removal by a team file", applyPeople(others[1:]...), bob, "", ""},

		{"a shared key that never was a login", modifyPerson("dave", `"remove":true`), team, "erin", keptRecipient},
		{"added SSH key", modifyPerson("alice", `"add_ssh":`+keyJSON(t, fresh)), alice, "alice", ""},
		{"limited sources", modifyPerson("alice", `"from":["192.0.2.0/24"]`), alice, "alice", ""},
		{"scope without nodes", modifyPerson("bob", `"recipient":"","on":["none"]`), bob, "carol", ""},
		{"rename", apply(makeMember("alicia", alice, alice)), alice, "alicia", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, 1, 1)
			w.finish(w.submit(apply(makeMember("alice", alice, alice))(w, false)))

			for _, log := range w.runTwice(c.change) {
				for _, text := range []string{dropped, keptRecipient} {
					if want := text == c.warning; strings.Contains(log, text) != want {
						t.Errorf("want the warning %q: %t, got:\n%s", text, want, log)
					}
				}
			}
			if got := listRecipientNames(w.State().Recipients(), c.key); got != c.keepers {
				t.Errorf("the key is the recipient key of %q, want %q", got, c.keepers)
			}
		})
	}
}

// TestLastRecipientStaysForUnlocking: under autolock, no guard refuses the revocation of the only
// recipient key as a login.
func TestLastRecipientStaysForUnlocking(t *testing.T) {
	old, fresh := personalKey(t), personalKey(t)
	bob := teamfile.Person{Name: "bob", Keys: []teamfile.Key{{SSHKey: personalKey(t)}}}

	for name, change := range map[string]recipientChange{
		"new SSH key":          modifyPerson("alice", `"ssh":`+keyJSON(t, fresh)),
		"no recipient key":     modifyPerson("alice", `"recipient":"","ssh":`+keyJSON(t, fresh)),
		"removal":              modifyPerson("alice", `"remove":true`),
		"team file":            applyPeople(makeMember("alice", fresh, old), bob),
		"removal by team file": applyPeople(bob),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 1)
			w.finish(w.submit(w.planTeam(makeMember("alice", old, old), bob)))
			w.do(state.KindLock, state.LockChange{On: new(true)})

			for _, log := range w.runTwice(change) {
				if !strings.Contains(log, "backups need --recipient") {
					t.Errorf("want a warning about backups, got:\n%s", log)
				}
			}

			s := w.State()
			list := access.ListRemaining(access.Input{State: s, Revocations: s.ListRevocations(), Now: w.Now()}).SelectHolder(makePersonHolder("alice"))
			isListed := slices.ContainsFunc(list, func(e remaining.Entry) bool { return e.Reason == remaining.StillRecipient })
			if got := listRecipientNames(s.Recipients(), old); got != "alice" || !isListed {
				t.Errorf("the key unlocks for %q, want alice; the remaining access is %v", got, list)
			}
			if to, err := backup.Administrators(s, w.Now()); err == nil {
				t.Errorf("a backup is encrypted to %q, want an error", to.Names)
			}

			w.runTwice(modifyPerson("bob", `"recipient":"`+formatRecipient(personalKey(t))+`"`))
			if got := listRecipientNames(w.State().Recipients(), old); got != "" || w.State().Lock.Generation <= s.Lock.Generation {
				t.Errorf("after bob got a key, the old one unlocks for %q, and the lock is %+v", got, w.State().Lock)
			}
		})
	}
}

// TestTeamFileWithRevokedRecipient: the plan names the line in every run, and changes something only in
// the first.
func TestTeamFileWithRevokedRecipient(t *testing.T) {
	w, old := newWorld(t, 1, 1), personalKey(t)
	w.finish(w.submit(w.planTeam(makeMember("alice", old, old))))

	alice := makeMember("alice", personalKey(t), old)
	for _, isFirst := range []bool{true, false} {
		plan, _, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: wire.Team{People: []teamfile.Person{alice}}}, false, w.Now())
		if got := strings.Join(plan.Warnings, "\n"); err != nil || plan.Changed != isFirst || !strings.HasPrefix(got, "admin.alice.recipient: ") {
			t.Fatalf("first run %t: changed %t, the warnings are %q, and the error is %v", isFirst, plan.Changed, got, err)
		}
		w.finish(w.submit(w.planTeam(alice)))
	}

	j := w.finish(w.submit(admin("alice", `"recipient":"`+formatRecipient(old)+`"`)))
	if j.Status != state.JobError || w.State().Admin("alice").Recipient != "" {
		t.Errorf("the job that gives alice the revoked key is %s, want a refusal", j.Status)
	}
}

// TestPlanWithAssumedNodeWarnsOfRecipientKey: such a dry run has no job that could warn.
func TestPlanWithAssumedNodeWarnsOfRecipientKey(t *testing.T) {
	w, shared := newWorld(t, 1, 1), personalKey(t)
	alice := makeMember("alice", personalKey(t), shared)
	w.finish(w.submit(w.planTeam(alice, makeMember("bob", personalKey(t), shared))))

	alice.From = []string{"node:new.lab.test"}
	body := wire.TeamApply{Team: wire.Team{People: []teamfile.Person{alice}}, AssumeNodes: []string{"new.lab.test"}}
	plan, _, err := ops.PlanTeam(w.State(), body, true, w.Now())
	if got := strings.Join(plan.Warnings, "\n"); err != nil || !strings.Contains(got, keptRecipient) || !strings.Contains(got, "The plan assumes") {
		t.Errorf("got the warnings %q and the error %v", got, err)
	}
}
