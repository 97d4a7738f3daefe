package jobs

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/input/teamfile"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// listPerson returns the table of a person with one of several fixed keys.
func listPerson(name string, key int) teamfile.Person {
	return teamfile.Person{Name: name, Keys: []teamfile.Key{{SSHKey: statetest.SSHKey(key, "of a person")}}}
}

// planTeam returns the operation that applies a list.
func (w *world) planTeam(people ...teamfile.Person) string {
	w.t.Helper()
	_, req, err := ops.PlanTeam(w.State(), wire.TeamApply{Team: wire.Team{People: people}}, false, w.Now())
	op, encodeErr := ops.ClusterAdminApply.Encode(req, opcode.Options{})
	if err := errors.Join(err, encodeErr); err != nil {
		w.t.Fatal(err)
	}
	return string(op.Body)
}

// TestG7MasterDiesWhileApplying: a rename, swapped keys and a removal are in one map, at whichever
// call the master dies.
func TestG7MasterDiesWhileApplying(t *testing.T) {
	begin := func() (*world, int64) {
		w := newWorld(t, 4, 3)
		w.finish(w.submit(w.planTeam(listPerson("alice", 1), listPerson("bob", 2), listPerson("carl", 3), listPerson("dora", 4))))
		w.calls = nil
		return w, w.submit(w.planTeam(listPerson("alicia", 1), listPerson("bob", 3), listPerson("carl", 2)))
	}
	describe := func(w *world) string { return fmt.Sprint(w.State().HeadMap().People, w.State().Head().Version) }
	whole, id := begin()
	before := describe(whole)
	wantSuccess(t, whole.finish(id), `[["people_changed","5"]]`)
	for i := range 2 * len(whole.calls) {
		w, id := begin()
		w.dieAt, w.after = i/2, i%2 == 1
		if err := w.reign(id); err != nil && !errors.Is(err, errDead) {
			t.Fatalf("crash %d: the master stopped: %v", i, err)
		}
		if got := describe(w); got != before && got != describe(whole) {
			t.Errorf("crash %d leaves %s", i, got)
		}
		w.dieAt = -1
		j := w.finish(id)
		if wantSuccess(t, j, `[["people_changed","5"]]`); describe(w) != describe(whole) || strings.Contains(string(j.Ops[0]), "blob") {
			t.Errorf("crash %d: %s, stored: %s", i, describe(w), j.Ops[0])
		}
	}
}

// TestG4ListIsARevocation: it goes first, and cancels the jobs of a person whom it removes.
func TestG4ListIsARevocation(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		waiting := w.ask(bobActor, modify(4, `"drained":true`))
		list := w.ask(rootActor, w.planTeam(listPerson("alice", 1)))
		outdated, remote := w.ask(rootActor, w.planTeam(listPerson("dora", 2))), w.ask(otherActor, w.planTeam(listPerson("eve", 3)))
		w.start()
		w.expect(list, state.JobSuccess)
		w.expect(waiting, state.JobCanceled)
		w.expect(outdated, state.JobError)
		w.expect(remote, state.JobError)
		s := w.State()
		if result := string(s.Jobs[list].OpResult[0]); !strings.Contains(result, fmt.Sprintf(`["job_canceled","%d"]`, waiting)) || fmt.Sprint(s.AdminNames()) != "[alice]" {
			t.Errorf("%s, left: %v", result, s.AdminNames())
		}
		if !strings.Contains(s.Jobs[outdated].Error, state.AdminsChanged) || !strings.Contains(s.Jobs[remote].Error, "Only root") {
			t.Errorf("%s; %s", s.Jobs[outdated].Error, s.Jobs[remote].Error)
		}
	})
}

// TestListClosesAccess: both options reach the nodes, for the person whom the list removes.
func TestListClosesAccess(t *testing.T) {
	w, alice, bob := newWorld(t, 3, 1), listPerson("alice", 1), listPerson("bob", 2)
	w.finish(w.submit(w.planTeam(alice, bob)))
	w.at(2).foreign = []rpc.RootKey{{Key: alice.Keys[0].SSHKey, File: "/a", Line: 1}, {Key: bob.Keys[0].SSHKey, File: "/a", Line: 2}}
	w.at(3).leftovers = []rpc.Leftover{{Session: "7", Processes: []rpc.LeftoverProcess{{PID: 9, Name: "tmux"}}}}
	j := w.finish(w.submit(`{"unmanaged_too":true,"kill_processes":true,` + w.planTeam(alice)[1:]))
	if len(selectResults(t, j, opcode.ResultLineDisabled)) != 1 || len(selectResults(t, j, opcode.ResultProcessesEnded)) != 1 {
		t.Errorf("%s", j.OpResult[0])
	}
	if lines := w.at(2).foreign; len(lines) != 1 || lines[0].Line != 1 || len(w.at(3).leftovers) != 0 {
		t.Errorf("left: %+v, %+v", lines, w.at(3).leftovers)
	}
}
