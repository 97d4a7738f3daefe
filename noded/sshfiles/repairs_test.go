package sshfiles

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/audit"
)

// TestRepairsAreCounted: a fight over a file is a line a minute.
func TestRepairsAreCounted(t *testing.T) {
	at := filepath.Join(t.TempDir(), "audit.log")
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	log := audit.New(audit.Config{Path: at, Daemon: "noded", Now: func() time.Time { return now }})
	end := log.Start(t.Context(), "v")
	r := repairs{now: func() time.Time { return now }, audit: log}
	for range 24 { // two minutes, every five seconds
		r.count("/k", 1)
		now = now.Add(5 * time.Second)
	}
	if got := r.listContestedFiles(nil); len(got) != 1 || !strings.Contains(got[0], "noded has repaired /k 24 times within 10 minutes") {
		t.Errorf("rivals %q", got)
	}
	now = now.Add(rivalWindow + time.Minute)
	r.writeAuditLines()
	if got := r.listContestedFiles(nil); len(got) != 0 {
		t.Errorf("long after: %q", got)
	}
	end()
	text, err := os.ReadFile(at)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"count":1}`, `"count":12}`, `"count":11}`} {
		if strings.Count(string(text), want) != 1 {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}
