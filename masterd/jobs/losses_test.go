package jobs

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const lastLoginWarning = "no administrator can log in to the master"

// newBastionWorld returns four nodes, of which two are candidates. alice logs in from one node only.
func newBastionWorld(t *testing.T, bastion int) *world {
	w := newWorld(t, 4, 2)
	w.runAdmin(t, "alice", fmt.Sprintf(`"new":true,"from":["node:node%d"],"ssh":%s`, bastion, keyJSON(t, personalKey(t))))
	return w
}

func addFields(op, fields string) string { return strings.TrimSuffix(op, "}") + "," + fields + "}" }

// wantLastLogin checks whether a successful job says that it took the last login.
func wantLastLogin(t *testing.T, j *state.Job, want bool) {
	t.Helper()
	if j.Status != state.JobSuccess || strings.Contains(logOf(j), lastLoginWarning) != want || len(selectResults(t, j, opcode.ResultLastLogin)) > 0 != want {
		t.Errorf("%s is %s (%s), with the result %s and the log %s", j.Ops[0], j.Status, j.Error, j.OpResult[0], logOf(j))
	}
}

func TestLastBastionNeedsForce(t *testing.T) {
	w := newBastionWorld(t, 4)
	// Neither of them can log in to the master.
	w.do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{
		Name: "bob", SSH: []cluster.SSHKey{personalKey(t)}, From: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/32")},
	}})
	w.runAdmin(t, "dana", `"new":true,"on":["node:node1"],"ssh":`+keyJSON(t, personalKey(t)))
	for _, op := range []string{remove(4), addFields(remove(4), `"dry_run":true`), addFields(remove(4), `"rapi":true`)} {
		j := w.finish(w.submit(op))
		if w.node(4) == nil || !strings.Contains(j.Error, "gnt-node modify --offline=yes node4.lab.test") || !strings.Contains(j.Error, "--yes-do-it") {
			t.Fatalf("%s is %s: %s", op, j.Status, j.Error)
		}
	}
	wantLastLogin(t, w.finish(w.submit(remove(3))), false)
	wantLastLogin(t, w.finish(w.submit(addFields(remove(4), `"force":true,"dry_run":true`))), true)
	wantLastLogin(t, w.finish(w.submit(addFields(remove(4), `"force":true`))), true)
	wantLastLogin(t, w.finish(w.submit(remove(4))), false) // once more
}

// TestOnlyRemovalOfBastionIsGuarded: the node loses its role at once, and its name does not matter.
func TestOnlyRemovalOfBastionIsGuarded(t *testing.T) {
	for _, op := range []string{
		modify(2, `"master_candidate":false,"auto_promote":true`), modify(2, `"offline":true,"auto_promote":true`), modify(2, `"drained":true,"auto_promote":true`),
		`{"OP_ID":"OP_NODE_READD","node_name":"node2"}`, `{"OP_ID":"OP_NODE_RENAME","node_name":"node2","new_name":"gate.lab.test"}`,
	} {
		w := newBastionWorld(t, 2)
		if j := w.finish(w.submit(op)); j.Status != state.JobSuccess || w.State().HeadMap().Person("alice") == nil {
			t.Errorf("%s is %s: %s", op, j.Status, j.Error)
		}
	}
	if ops.NodeRemove.ForGanetiSync {
		t.Error("the guard could hold up Ganeti's sync")
	}
}

// TestBastionLossIsRevocation: the job is incomplete while the person's earlier access remains.
func TestBastionLossIsRevocation(t *testing.T) {
	for op, isLoss := range map[string]bool{
		addFields(remove(4), `"force":true`):                            true,
		modify(4, `"force":true,"addresses":["10.77.9.9"]`):             true,
		modify(4, `"force":true,"addresses":["10.77.0.4","10.77.9.9"]`): false,
		modify(2, `"force":true,"addresses":["10.77.9.9"]`):             false,
	} {
		w := newBastionWorld(t, 4)
		w.remaining = remaining.List{makeEntry(makePersonHolder("alice"), 3, remaining.Offline, remaining.Waiting)}
		for i := range 2 {
			j := w.finish(w.submit(op))
			if j.Status != state.JobSuccess || len(selectResults(t, j, opcode.ResultIncomplete)) > 0 != isLoss || i == 0 && strings.Contains(logOf(j), "alice") != isLoss {
				t.Errorf("%s is %s (%s): %s, %s", op, j.Status, j.Error, j.OpResult[0], logOf(j))
			}
		}
	}
}

func TestLastLoginIsAnnounced(t *testing.T) {
	applyList := func(change func(*teamfile.Person)) func(*world) string {
		return func(w *world) string {
			team := ops.ExportTeam(w.State())
			change(&team.People[0])
			if _, _, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: team}, false, w.Now()); err == nil {
				t.Errorf("%+v is accepted without force", team)
			}
			_, req, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: team}, true, w.Now())
			op, encodeErr := ops.ClusterAdminApply.Encode(req, opcode.Options{})
			if err != nil || encodeErr != nil {
				t.Fatal(err, encodeErr)
			}
			return string(op.Body)
		}
	}
	for _, makeOp := range []func(*world) string{
		func(*world) string { return admin("alice", `"remove":true,"force":true`) },
		func(*world) string { return admin("alice", `"on":["tag:db"],"force":true`) },
		applyList(func(p *teamfile.Person) { p.On = []string{"tag:db"} }),
		applyList(func(p *teamfile.Person) { p.Until = statetest.Epoch.Add(-time.Hour) }),
	} {
		for i, over := 0, false; !over; i++ { // at whichever call the master dies
			w := newBastionWorld(t, 4)
			id := w.submit(makeOp(w))
			w.calls, w.dieAt, w.after = nil, i/2, i%2 == 1
			over = w.reign(id) == nil
			w.dieAt = -1
			wantLastLogin(t, w.finish(id), true)
		}
	}
	w := newBastionWorld(t, 4)
	w.runAdmin(t, "bob", `"new":true,"ssh":`+keyJSON(t, personalKey(t)))
	wantLastLogin(t, w.finish(w.submit(admin("alice", `"remove":true,"force":true`))), false)
}

// TestRepeatedAddIsRevocation: it is incomplete on a node that is offline or has the key in another line,
// but only if it limits the access further.
func TestRepeatedAddIsRevocation(t *testing.T) {
	node2, node3 := string(statetest.Name(2)), string(statetest.Name(3))
	for limit, want := range map[string][]string{
		`"from":["192.0.2.0/25"]`:        {node2, node3},
		`"until":"2100-01-01T00:00:00Z"`: {node2, node3},
		`"from":["192.0.2.0/24"]`:        nil,
		`"from":["192.0.0.0/16"]`:        nil,
		`"until":"2199-01-01T00:00:00Z"`: nil,
	} {
		w, key := newWorld(t, 3, 1), personalKey(t)
		add := `"new":true,"ssh":` + keyJSON(t, key) + ","
		w.runAdmin(t, "bob", add+`"from":["192.0.2.0/24"],"until":"2150-01-01T00:00:00Z"`)
		w.at(2).foreign = []rpc.RootKey{{Key: key, File: "/k", Line: 7}}
		w.finish(w.submit(modify(3, `"offline":true`)))
		if got := selectResults(t, w.finish(w.submit(admin("bob", add+limit))), opcode.ResultIncomplete); !slices.Equal(got, want) {
			t.Errorf("%s is incomplete on %q", limit, got)
		}
	}
}

// TestRepeatedAddKeepsItsResult: the same command once more shows what still remains, and no more.
func TestRepeatedAddKeepsItsResult(t *testing.T) {
	w := newWorld(t, 3, 1)
	add := `"new":true,"ssh":` + keyJSON(t, personalKey(t))
	w.runAdmin(t, "bob", add)
	w.finish(w.submit(modify(3, `"offline":true`)))
	open := remaining.List{makeEntry(makePersonHolder("bob"), 3, remaining.Offline, remaining.Waiting)}
	for _, w.remaining = range []remaining.List{open, open, nil} {
		j := w.finish(w.submit(admin("bob", add+`,"from":["192.0.2.0/24"]`)))
		if len(j.ListRemaining()) != len(w.remaining) || len(selectResults(t, j, opcode.ResultIncomplete)) != len(w.remaining) {
			t.Errorf("%s, %v, want %v", j.OpResult[0], j.ListRemaining(), w.remaining)
		}
	}
}

func TestPlaceWithoutConnectionsIsRefused(t *testing.T) {
	w := newBastionWorld(t, 4)
	for _, place := range []string{"0.0.0.0", "0.0.0.0/32", "0.0.0.0/24", "::", "::ffff:0.0.0.0", "255.255.255.255", "224.0.0.1", "ff02::1"} {
		w.refuseAdmin(t, "alice", `"force":true,"from":["192.0.2.1","`+place+`"]`, "No connection comes from")
		team := ops.ExportTeam(w.State())
		team.People[0].From = []string{place}
		if _, _, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: team}, true, w.Now()); err == nil || !strings.Contains(err.Error(), "admin.alice.from") {
			t.Errorf("%s in a file: %v", place, err)
		}
	}
}

// TestMovedBastionGoesFirst: an earlier job of the remote API does not give the address back.
func TestMovedBastionGoesFirst(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		back := w.ask(otherActor, modify(4, `"force":true,"addresses":["10.77.0.4"]`))
		moved := w.ask(rootActor, modify(4, `"force":true,"addresses":["10.77.9.9"],"revokes":true`))
		w.start()
		w.expect(moved, state.JobSuccess)
		w.expect(back, state.JobCanceled)
	})
}
