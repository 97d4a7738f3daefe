package e2e

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// TestStatusDuringRoutineWork runs gnt-cluster status in a loop during a removal, a promotion and a
// demotion.
func TestStatusDuringRoutineWork(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.dismissLeftovers()
	w.hire("leaver")

	w.watchStatusDuring("gnt-cluster", "admin", "remove", "--yes-do-it", "leaver")
	w.watchStatusDuring("gnt-node", "modify", "-C", "yes", "node4")
	w.watchStatusDuring("gnt-node", "modify", "-C", "no", "node4")
}

// watchStatusDuring runs a command on the master, and checks the status again and again until the cluster
// is idle. It stops after five seconds, because a slow machine may then rightly report an error.
func (w *world) watchStatusDuring(command ...string) {
	w.WaitUntilIdle()
	master := w.FindMaster()
	began := time.Now()
	done := make(chan struct{})

	var reader sync.WaitGroup
	defer reader.Wait()
	defer close(done)
	reader.Go(func() {
		for {
			r, err := w.Sh(w.Ctx, master, "gnt-cluster", "status", "--json")
			var s wire.Status
			if err == nil {
				err = json.Unmarshal([]byte(r.Stdout), &s)
			}
			if err != nil {
				w.T.Errorf("read the status: %v", err)
				return
			}
			if time.Since(began) >= 5*time.Second {
				return
			}
			w.wantNoAlarmAboutAccess(s, r.Code)

			select {
			case <-done:
				return
			default:
			}
		}
	})

	w.admin(0, command...)
	w.WaitUntilIdle()
}

// wantNoAlarmAboutAccess checks a status and its exit code. It ignores a status with a problem other than
// remaining access, such as a node that has missed a time limit on a busy machine.
func (w *world) wantNoAlarmAboutAccess(s wire.Status, code int) {
	isWaiting := false
	for _, f := range s.Findings {
		isAboutAccess := strings.HasPrefix(string(f.Code), "remaining-")
		if !isAboutAccess && f.Severity.Rank() > finding.Busy.Rank() {
			return
		}
		isWaiting = isWaiting || (isAboutAccess && f.Severity != finding.OK)
	}

	if code != 0 || (isWaiting && !strings.HasPrefix(s.Headline, "A change is in progress")) {
		w.T.Errorf("status exits with %d and says %q: %+v", code, s.Headline, s.Findings)
	}
}
