package jobs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// newHoldingWorld returns a cluster at the given feature level with alice and bob. Bob and the user bob
// have made tokens for nodes 2 and 3. The authors of the token for node 4 and of all passwords are unknown.
func newHoldingWorld(t *testing.T, level int) *world {
	w := newWorld(t, 1, 1)
	lowered := *w.lab.S
	lowered.FeatureLevel = level
	w.lab.S = &lowered
	w.finish(w.submit(w.planTeam(listPerson("alice", 1), listPerson("bob", 2))))

	hash := cluster.NewSecret([]byte(strings.Repeat("hash", 10)))
	for name, p := range map[string]cluster.Permission{"bob": cluster.PermissionAdmin, "deploy": cluster.PermissionWrite, "wall": cluster.PermissionRead} {
		w.do(state.KindRAPIUser, state.RAPIUserChange{Name: name, Permission: p, Hash: hash})
	}

	own, ofUser := w.lab.Record(2), w.lab.Record(3)
	own.Person = "bob"
	ofUser.Actor = state.FormatUserActor("bob")
	w.do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: own})
	w.do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: ofUser})
	w.do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: w.lab.Record(4)})
	return w
}

func (w *world) countHoldings() string {
	return fmt.Sprintf("%d users, %d tokens", len(w.State().RAPI.Users), len(w.State().LiveJoinTokens(w.Now())))
}

func listSubjects(j *state.Job, codes ...finding.Code) (names []string) {
	for _, f := range j.Findings.SelectCode(codes...) {
		for _, s := range f.Subjects {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return names
}

func TestHoldingsEndAtEveryLevel(t *testing.T) {
	requests := map[string]func(*world) string{
		"removal":   func(*world) string { return admin("bob", `"remove":true`) },
		"scope":     func(*world) string { return admin("bob", `"on":["none"]`) },
		"team file": func(w *world) string { return w.planTeam(listPerson("alice", 1)) },
	}
	wantEnded := []string{"bob", string(statetest.Name(2)), string(statetest.Name(3))}
	wantUnchecked := []string{"deploy", string(statetest.Name(4))}

	for _, level := range []int{state.LevelHoldings - 1, state.LevelHoldings} {
		for name, request := range requests {
			t.Run(fmt.Sprint(name, " at ", level), func(t *testing.T) {
				w := newHoldingWorld(t, level)
				dry := strings.Replace(request(w), "{", `{"dry_run":true,`, 1)
				for _, run := range [][2]string{{dry, "3 users, 3 tokens"}, {request(w), "2 users, 1 tokens"}} {
					j := w.finish(w.submit(run[0]))
					if j.Status != state.JobSuccess || j.Findings.LeavesOpen() || w.countHoldings() != run[1] {
						t.Fatalf("the job is %s and leaves %s, want success and %s:\n%s%s", j.Status, w.countHoldings(), run[1], logOf(j), j.Error)
					}

					ended, unchecked := listSubjects(j, "rapi-user-ended", "admission-ended"), listSubjects(j, remaining.CodeAuthorUnknown)
					if !slices.Equal(ended, wantEnded) || !slices.Equal(unchecked, wantUnchecked) {
						t.Errorf("%q end and %q are not checked, want %q and %q", ended, unchecked, wantEnded, wantUnchecked)
					}
				}
			})
		}

		w := newHoldingWorld(t, level)
		w.finish(w.submit(w.planTeam(listPerson("alice", 1), listPerson("robert", 2))))
		if got := w.countHoldings(); got != "3 users, 3 tokens" {
			t.Errorf("a rename at level %d leaves %s", level, got)
		}
	}
}

// TestHoldingsEndIfTheMasterDies kills the master at every call of a removal, at the level at which the
// holdings need commands of their own.
func TestHoldingsEndIfTheMasterDies(t *testing.T) {
	begin := func() (*world, int64) {
		w := newHoldingWorld(t, state.LevelHoldings-1)
		w.calls = nil
		return w, w.submit(admin("bob", `"remove":true`))
	}
	whole, id := begin()
	whole.finish(id)

	for i := range 2 * len(whole.calls) {
		w, id := begin()
		w.dieAt, w.after = i/2, i%2 == 1
		if err := w.reign(id); err != nil && !errors.Is(err, errDead) {
			t.Fatalf("crash %d: the master stopped: %v", i, err)
		}

		w.dieAt = -1
		if j := w.finish(id); j.Findings.LeavesOpen() || w.countHoldings() != whole.countHoldings() {
			t.Errorf("crash %d leaves %s and the findings %v", i, w.countHoldings(), j.Findings)
		}
	}
}

func TestKnownPasswordIsAwaitedOnlyByItsRevocation(t *testing.T) {
	w := newHoldingWorld(t, state.LevelHoldings)
	w.remaining = remaining.List{{
		ID: "1", Holder: makePersonHolder("bob"), Credential: remaining.Password, Reason: remaining.KnownPassword, Severity: remaining.Waiting,
	}}

	removal := w.finish(w.submit(w.planTeam(listPerson("alice", 1))))
	later := w.finish(w.submit(w.planTeam(listPerson("alice", 3))))
	if !removal.Findings.LeavesOpen() {
		t.Errorf("the removal is complete: %v", removal.Findings)
	}
	if later.Findings.LeavesOpen() || len(selectResults(t, later, opcode.ResultIncomplete)) > 0 || len(later.Remaining) != 1 {
		t.Errorf("a later team file has the findings %v and the result %s, want only an advisory entry", later.Findings, later.OpResult[0])
	}
}
