package services

import (
	"strings"
	"testing"
	"testing/synctest"

	"rolekey/internal/grants"
)

// A panic in the work on one grant is its problem. The others arrive, and it is tried again.
func TestPanicFailsOneGrant(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		n.d.setStep(func(step string) error {
			if step == "put db" {
				panic("a bug")
			}
			return nil
		})
		w.change(func() { w.grants = []grants.Grant{certGrant("db"), certGrant("web")} })
		synctest.Wait()
		reports := n.Certificates()
		if n.d.file("web", grants.CertFile) == "" || len(reports) != 2 || !strings.Contains(reports[0].Problem, "internal error") {
			t.Errorf("reports: %+v", reports)
		}
		n.d.setStep(func(string) error { return nil })
		if n.settled(t); n.d.file("db", grants.CertFile) == "" {
			t.Error("db has no certificate")
		}
	})
}
