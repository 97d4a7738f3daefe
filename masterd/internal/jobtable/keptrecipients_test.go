package jobtable

import (
	"encoding/base64"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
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

// TestRevokedKeyThatStaysRecipientKey: alice logs in and decrypts with one key. Bob has two keys, and
// carol decrypts with the key with which he logs in. Dave and erin share a recipient key.
func TestRevokedKeyThatStaysRecipientKey(t *testing.T) {
	alice, bob, carol, dave, erin := personalKey(t), personalKey(t), personalKey(t), personalKey(t), personalKey(t)
	bobs, team, fresh := personalKey(t), personalKey(t), personalKey(t)
	others := []teamfile.Person{makeMember("bob", bob, bobs), makeMember("carol", carol, bob), makeMember("dave", dave, team), makeMember("erin", erin, team)}

	modify := func(name, fields string) func(*world, bool) string {
		return func(_ *world, dry bool) string {
			if dry {
				return admin(name, fields+`,"dry_run":true`)
			}
			return admin(name, fields)
		}
	}
	apply := func(first ...teamfile.Person) func(*world, bool) string {
		return func(w *world, dry bool) string {
			_, req, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: wire.Team{People: append(first, others...)}}, false, w.Now())
			if err != nil {
				t.Fatal(err)
			}
			op, err := ops.ClusterAdminApply.Encode(req, opcode.Options{DryRun: dry})
			if err != nil {
				t.Fatal(err)
			}
			return string(op.Body)
		}
	}

	for _, c := range []struct {
		name   string
		change func(w *world, dry bool) string
		keeper string // who keeps the revoked key as a recipient key; "" if nobody does
	}{
		{"new SSH key", modify("alice", `"ssh":`+keyJSON(t, fresh)), "alice"},
		{"removed SSH key", modify("alice", `"remove_ssh":["`+alice.Fingerprint()+`"]`), "alice"},
		{"another person's recipient key", modify("bob", `"remove":true`), "carol"},
		{"shared recipient key", modify("dave", `"remove":true`), "erin"},
		{"new SSH key in a team file", apply(makeMember("alice", fresh, alice)), "alice"},
		{"key moves from logins to another's recipient key", apply(makeMember("frank", fresh, alice)), "frank"},

		{"removal", modify("alice", `"remove":true`), ""},
		{"both keys replaced", modify("alice", `"ssh":`+keyJSON(t, fresh)+`,"recipient":"`+formatRecipient(fresh)+`"`), ""},
		{"only the recipient key replaced", modify("alice", `"recipient":"`+formatRecipient(fresh)+`"`), ""},
		{"added SSH key", modify("alice", `"add_ssh":`+keyJSON(t, fresh)), ""},
		{"removal by a team file", apply(), ""},
		{"rename", apply(makeMember("alicia", alice, alice)), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, 1, 1)
			w.finish(w.submit(apply(makeMember("alice", alice, alice))(w, false)))

			for _, dry := range []bool{true, false} {
				j := w.finish(w.submit(c.change(w, dry)))
				log := logOf(j)
				if j.Status != state.JobSuccess || len(selectResults(t, j, opcode.ResultIncomplete)) > 0 {
					t.Fatalf("dry run %t: the job is %s: %s %s", dry, j.Status, j.Error, j.OpResult[0])
				}

				hasRemedy := strings.Contains(log, "gnt-cluster admin modify "+c.keeper+" --recipient KEY")
				if want := c.keeper != ""; strings.Contains(log, keptRecipient) != want || hasRemedy != want {
					t.Errorf("dry run %t: want a warning: %t, got:\n%s", dry, want, log)
				}
			}
		})
	}
}

// TestPlanWithAssumedNodeWarnsOfRecipientKey: such a dry run has no job that could warn.
func TestPlanWithAssumedNodeWarnsOfRecipientKey(t *testing.T) {
	w, old := newWorld(t, 1, 1), personalKey(t)
	w.finish(w.submit(w.planTeam(makeMember("alice", old, old))))

	alice := makeMember("alice", personalKey(t), old)
	alice.From = []string{"node:new.lab.test"}
	body := wire.TeamApply{Team: wire.Team{People: []teamfile.Person{alice}}, AssumeNodes: []string{"new.lab.test"}}
	plan, _, err := ops.PlanTeam(w.State(), body, true, w.Now())
	if got := strings.Join(plan.Warnings, "\n"); err != nil || !strings.Contains(got, keptRecipient) || !strings.Contains(got, "The plan assumes") {
		t.Errorf("got the warnings %q and the error %v", got, err)
	}
}
