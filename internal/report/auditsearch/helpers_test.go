package auditsearch

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
	_ "rolekey/tests/harness/seeded"
)

// failer is a *testing.T or a *rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func must(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// at returns the time that is a number of days after the start of the year 2027.
func at(days float64) time.Time {
	return time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(days * float64(24*time.Hour)))
}

func during(from, to float64) Query { return Query{Since: at(from), Until: at(to), Limit: MaxLimit} }

// format returns l as a line of noded's log.
func format(l audit.Line) string {
	l.Node = "node1"
	l.Daemon = noded
	if l.Outcome == "" {
		l.Outcome = audit.OK
	}
	text, _ := json.Marshal(l)
	return string(text) + "\n"
}

// login returns the line of a login whose target identifies it in a test.
func login(days float64, target string) string {
	return format(audit.Line{Time: at(days), Act: audit.SSHLogin, Target: target})
}

// line returns a line that has only a time and an act.
func line(days float64, act audit.Act) string { return format(audit.Line{Time: at(days), Act: act}) }

func compress(text string) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.Bytes()
}

// writeFiles writes the files of a log, keyed by suffix. It compresses the files whose names end in .gz.
func writeFiles(t failer, log Log, files map[string]string) {
	t.Helper()
	for suffix, text := range files {
		content := []byte(text)
		if strings.HasSuffix(suffix, ".gz") {
			content = compress(text)
		}
		must(t, os.WriteFile(log.Path+suffix, content, 0o600))
	}
}

func newLog(t *testing.T, files map[string]string) Log {
	t.Helper()
	log := Log{Daemon: noded, Path: filepath.Join(t.TempDir(), "noded-audit.log")}
	writeFiles(t, log, files)
	return log
}

func listTargets(t failer, events []json.RawMessage) string {
	t.Helper()
	var targets []string
	for _, text := range events {
		var l audit.Line
		must(t, json.Unmarshal(text, &l))
		targets = append(targets, l.Target)
	}
	return strings.Join(targets, " ")
}

func listGaps(gaps []Gap) (text string) {
	for _, g := range gaps {
		text += fmt.Sprintf(" [%s %d]", g.Kind, g.Count)
	}
	return text
}

// checkSearch compares the targets of the events that q finds, followed by the gaps, with want.
func checkSearch(t *testing.T, log Log, q Query, want string) {
	t.Helper()
	r, err := Search(t.Context(), []Log{log}, q)
	must(t, err)
	if got := strings.TrimSpace(listTargets(t, r.Events) + listGaps(r.Gaps)); got != want {
		t.Errorf("from %s to %s: got %q, want %q", formatTime(q.Since), formatTime(q.Until), got, want)
	}
}

// searchAll searches the logs of several nodes as the master does. It skips files whatever their size.
func searchAll(t failer, q Query, scope Scope, nodes map[cluster.Name][]Log) ([]json.RawMessage, finding.List) {
	t.Helper()
	m := NewMerger(q, scope)
	for node, logs := range nodes {
		r, err := searchLogs(context.Background(), logs, q, 0)
		must(t, err)
		m.Add(node, r)
	}
	return m.Finish()
}

// formatDays formats a period as days after the start of the year 2027.
func formatDays(since, until time.Time) string {
	days := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return fmt.Sprint(int(math.Round(t.Sub(at(0)).Hours() / 24)))
	}
	return days(since) + ".." + days(until)
}
