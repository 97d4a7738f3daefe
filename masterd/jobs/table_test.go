package jobs

import (
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

func TestEveryJobHasOnePlan(t *testing.T) {
	var declared, bound []string
	for _, op := range ops.Table {
		if !op.Has(ops.WithoutJob) {
			declared = append(declared, op.ID)
		}
	}
	slices.Sort(declared)
	for _, op := range Table.Operations {
		bound = append(bound, op.ID)
	}
	if slices.Sort(bound); !slices.Equal(declared, bound) {
		t.Errorf("declared are %v, and plans have %v", declared, bound)
	}
}

// The engine skips a step that it does not know, so none that a release stores may be missing.
func TestStoredStepsHaveCode(t *testing.T) {
	for _, kind := range strings.Fields(`keys-install keys-destroy leave pool promote ssh-roll farewell lock relock close-access other-lines
		renew-ca renew-certs renew-signing renew-gossip renew-authorities renew-rapi renew-due`) {
		others := slices.DeleteFunc(slices.Clone(Table.Steps), func(s engine.Step) bool { return string(s.Kind) == kind })
		if n := len(Table.Steps) - len(others); n != 1 {
			t.Errorf("the table has step %s %d times", kind, n)
		}
	}
}

func TestJobsForRootAloneFailOverRAPI(t *testing.T) {
	for _, op := range ops.Table {
		if op.OverRAPI || op.Has(ops.WithoutJob) {
			continue
		}
		w := newWorld(t, 3, 2)
		before := w.State().Head().Version
		j := w.finish(w.submit(`{"OP_ID":"` + op.ID + `","node_name":"node2","rapi":true}`))
		if j.Status != state.JobError || !strings.Contains(j.Error, "root") || w.State().Head().Version != before {
			t.Errorf("%s is %s: %s", op.ID, j.Status, j.Error)
		}
	}
}
