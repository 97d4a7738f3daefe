package services

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
)

// countingDisk counts how often the files of a grant are read, and how often the grants are listed.
type countingDisk struct {
	*disk
	reads, listings atomic.Int64
}

func (d *countingDisk) Files(grant string) (map[string][]byte, error) {
	d.reads.Add(1)
	return d.disk.Files(grant)
}

func (d *countingDisk) Names() ([]string, error) {
	d.listings.Add(1)
	return d.disk.Names()
}

func TestReportReadsEachCertificateOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		n := newNode(t, w)
		d := &countingDisk{disk: n.d}
		n.run(Config{
			Self: self, Files: d, Units: n.d, Master: w, Note: n.note, Want: w.wanted, News: new(task.Bell), Now: time.Now,
			Log: zap.NewNop(), Audit: audit.New(audit.Config{Path: n.note + ".audit", Daemon: "noded"}),
		})
		defer n.stop()
		w.change(func() { w.grants = []grants.Grant{certGrant("a"), certGrant("b")} })
		n.settled(t)
		synctest.Wait()

		d.reads.Store(0)
		d.listings.Store(0)
		n.Report()
		if reads, listings := d.reads.Load(), d.listings.Load(); reads != 2 || listings != 1 {
			t.Errorf("a report on two grants makes %d reads and %d listings, want 2 and 1", reads, listings)
		}
	})
}
