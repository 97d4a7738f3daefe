package services

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"rolekey/internal/grants"
)

// TestG4RevocationOnFullDisk: the disk has room only while the reserve is released.
func TestG4RevocationOnFullDisk(t *testing.T) {
	inTime(t, func(t *testing.T, w *world, n *node) {
		isReserved := func() bool {
			_, err := os.Stat(filepath.Join(filepath.Dir(n.note), "grants.reserve"))
			return err == nil
		}
		w.change(func() { w.grants = []grants.Grant{certGrant("db")} })
		synctest.Wait()
		hadReserve := isReserved()
		n.d.setStep(func(what string) error {
			if (what == "hold" || what == "put db") && (!hadReserve || isReserved()) {
				return syscall.ENOSPC
			}
			return nil
		})
		for number := range byte(2) {
			crl, reloads := n.d.file("db", grants.CRLFile), n.d.due["db.service"]
			w.change(func() {
				list := w.revoked["ca"]
				list.Serials, list.Number = append(list.Serials, grants.Serial{0x40, number}), list.Number+1
			})
			synctest.Wait()
			if n.d.file("db", grants.CRLFile) == crl || n.d.due["db.service"] != reloads+1 || n.Report().Problem != "" {
				t.Fatalf("revocation %d has not reached the service: %q", number, n.Report().Problem)
			}
		}
		w.change(func() { w.grants = nil })
		if synctest.Wait(); isReserved() {
			t.Error("a node without certificates keeps the reserve")
		}
	})
}
