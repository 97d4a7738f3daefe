package services

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/grants"
)

// A node with a wrong clock says so at once, keeps its certificate, and gets revocations.
func TestWrongClockCausesNoLoop(t *testing.T) {
	for problem, by := range map[string]time.Duration{"has expired": 40 * 24 * time.Hour, "not yet valid": -24 * time.Hour} {
		inTime(t, func(t *testing.T, w *world, n *node) {
			var offset atomic.Int64
			n.stop()
			cfg := n.cfg
			cfg.Now = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
			n.run(cfg)
			w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
			n.settled(t)
			synctest.Wait()
			cert, list := n.d.file("db", grants.CertFile), n.d.file("db", grants.CRLFile)
			offset.Store(int64(by))
			if r := n.Report(); !strings.Contains(r.Grants[0].Problem, problem) {
				t.Errorf("%s: %+v", by, r)
			}
			w.change(func() { w.revoked["ca"].Number++ })
			time.Sleep(pendingTime + time.Minute)
			synctest.Wait()
			if w.issues != 2 || n.d.file("db", grants.CertFile) != cert || n.d.file("db", grants.CRLFile) == list {
				t.Errorf("%s: %d issues, another certificate, or the old list", by, w.issues)
			}
			offset.Store(0)
			cfg.News.Ring()
			synctest.Wait()
			if r := n.Report(); r.Grants[0].Problem != "" || r.Problem != "" {
				t.Errorf("%s, after the next beacon: %+v", by, r)
			}
		})
	}
}
