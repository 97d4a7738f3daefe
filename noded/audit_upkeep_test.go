package noded

import (
	"errors"
	"os"
	"strings"
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

// countAudit returns how often text occurs in the current file of noded's audit log.
func (h *host) countAudit(text string) int {
	lines, _ := os.ReadFile(h.cfg.Paths.NodedAudit()) // the file may not exist yet
	return strings.Count(string(lines), text)
}

func TestAckReportsFailingLogs(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := joined(t, w)
	m, path := h.member(), h.cfg.Paths.NodedAudit()
	awaitHealth := func(what string, want rpc.AuditHealth) {
		t.Helper()
		h.poll(what, func() bool {
			got := w.mustPush(m.id.Node).Audit
			got.Unseen = ""
			return got == want
		})
	}
	awaitHealth("both logs work", rpc.AuditHealth{})

	h.masterd.auditFails.Store(true)
	m.changed()
	awaitHealth("the log of an idle masterd fails", rpc.AuditHealth{MasterdFails: true})
	h.masterd.auditFails.Store(false)
	awaitHealth("masterd's log works again", rpc.AuditHealth{})

	w.check(errors.Join(os.Remove(path), os.Mkdir(path, 0o700)))
	h.d.Reload()
	awaitHealth("noded's log fails", rpc.AuditHealth{NodedFails: true})
	w.check(errors.Join(os.Remove(path), m.audit.Flush(t.Context())))
	awaitHealth("noded's log works again", rpc.AuditHealth{})
}

func TestFlushMasterdAudit(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := joined(t, w)
	m := h.member()
	if err := m.flushMasterdAudit(t.Context()); err != nil {
		t.Errorf("with a working log, or a masterd that ignores the request: got %v, want no error", err)
	}

	h.masterd.auditFails.Store(true)
	if err := m.flushMasterdAudit(t.Context()); !errors.Is(err, errMasterdAudit) {
		t.Errorf("with a failing log: got %v, want %v", err, errMasterdAudit)
	}

	h.masterd.stop()
	if err := m.flushMasterdAudit(t.Context()); err != nil {
		t.Errorf("with a stopped masterd: got %v, want no error", err)
	}
}

func TestEachNewFileGetsTheAccessList(t *testing.T) {
	t.Parallel()
	w, h := founded(t)
	m, path := h.member(), h.cfg.Paths.NodedAudit()
	isListed := func() bool { return h.countAudit(`"access_listed"`) > 0 }
	h.poll("the first file has the list", isListed)

	w.check(os.Remove(path))
	w.check(m.audit.Flush(t.Context()))
	h.poll("the successor of a deleted file has the list", isListed)

	// The writer is busy at each rotation, so it would take a list that was queued at once for the old file.
	for range 5 {
		for range 500 {
			m.audit.Write(audit.Event{Act: audit.MapFresh})
		}
		w.check(os.Rename(path, path+".1"))
		h.d.Reload()
		h.poll("the successor of a rotated file has the list", isListed)
	}
}
