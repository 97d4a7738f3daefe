package auditsearch

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// TestSearchEqualsReadingEverything uses weekly files with late logins, and a clock that is set once.
func TestSearchEqualsReadingEverything(t *testing.T) {
	parent := t.TempDir()
	rapid.Check(t, func(r *rapid.T) {
		dir, err := os.MkdirTemp(parent, "")
		must(r, err)
		log := Log{Daemon: noded, Path: filepath.Join(dir, "noded-audit.log")}

		weeks := rapid.IntRange(1, 9).Draw(r, "weeks")
		setAt, step := rapid.IntRange(0, 7*weeks).Draw(r, "set at"), rapid.IntRange(-40, 40).Draw(r, "step")
		isDated := rapid.Bool().Draw(r, "dateext")

		var all []audit.Line
		files := map[string]string{}
		for day := range 7 * weeks {
			l := audit.Line{Time: at(float64(day)), Act: audit.MapFresh, Target: fmt.Sprint(day)}
			if day >= setAt {
				l.Time = at(float64(day + step))
			}
			lines := []audit.Line{l}
			if rapid.Bool().Draw(r, "login") {
				late := audit.Line{Time: l.Time.Add(-24 * time.Hour), Act: audit.SSHLogin, Person: "alice", Target: l.Target + "l"}
				lines = []audit.Line{late, l}
			}

			suffix := ""
			if age := weeks - 1 - day/7; age > 0 && isDated {
				suffix = fmt.Sprintf("-202701%02d.gz", day/7)
			} else if age > 0 {
				suffix = fmt.Sprintf(".%d.gz", age)
			}
			for _, l := range lines {
				files[suffix] += format(l)
			}
			all = append(all, lines...)
		}
		writeFiles(r, log, files)
		slices.SortStableFunc(all, func(a, b audit.Line) int { return a.Time.Compare(b.Time) })

		for range 10 {
			from := rapid.IntRange(-42, 105).Draw(r, "from")
			q := during(float64(from), float64(from+rapid.IntRange(1, 60).Draw(r, "days")))
			q.Limit = rapid.IntRange(1, 40).Draw(r, "limit")
			q.Person = rapid.SampledFrom([]string{"", "alice"}).Draw(r, "person")

			var want []string
			for _, l := range all {
				if !l.Time.Before(q.Since) && l.Time.Before(q.Until) && (q.Person == "" || l.Person == q.Person) {
					want = append(want, l.Target)
				}
			}
			isCut := len(want) > q.Limit
			want = want[max(0, len(want)-q.Limit):]

			found, err := searchLogs(t.Context(), []Log{log}, q, 0)
			must(r, err)
			if got := listTargets(r, found.Events); got != strings.Join(want, " ") || found.Cut != isCut {
				r.Fatalf("got %q (cut: %v), want %q (cut: %v)", got, found.Cut, want, isCut)
			}
		}
	})
}

// TestWritersLinesAreFoundUnchanged checks the filter that precedes decoding, with texts that imitate JSON.
func TestWritersLinesAreFoundUnchanged(t *testing.T) {
	log := newLog(t, nil)
	const person, request = "a.b+c@d-e_f", "5f0c9d1be7a24c63"
	texts := []string{"", "{", "}", `","act":"deny"`, `,"act":"`, "<&>\u2028\x00\x1b\n\\", "é", strings.Repeat("<", 300)}

	node := ""
	w := audit.New(audit.Config{Path: log.Path, Daemon: noded}).With(func() string { return node }, func() cluster.Version { return cluster.Version{} })
	stop := w.Start(t.Context(), "test")
	for _, node = range texts {
		caller := audit.Caller{Actor: node, Person: person, RequestID: request}
		w.Write(audit.Event{Act: audit.SSHLogin, Caller: caller, Time: at(1), Op: node, After: audit.Values{"act": node, node: "time"}})
	}
	stop()

	q := Query{Since: at(1), Until: at(1).Add(1), Person: person, RequestID: request, Acts: []audit.Act{audit.SSHLogin}, Limit: 100}
	r, err := Search(t.Context(), []Log{log}, q)
	must(t, err)
	written, err := os.ReadFile(log.Path)
	must(t, err)

	if len(r.Events) != len(texts) {
		t.Fatalf("got %d events, want %d", len(r.Events), len(texts))
	}
	for _, e := range r.Events {
		if !strings.Contains(string(written), string(e)+"\n") {
			t.Errorf("the log has no line %s", e)
		}
	}
}

func TestGapsOfThePeriod(t *testing.T) {
	log := newLog(t, map[string]string{"": login(1, "a") + login(3, "b") +
		format(audit.Line{Time: at(6), Act: audit.LinesLost, Outcome: audit.Failed, Count: 5}) +
		format(audit.Line{Time: at(8), Act: audit.LinesLeftOut, Count: 7})})

	for day, want := range []string{"[starts-late 0]", "a", "", "b [lines-lost 5]", "[lines-lost 5]", "[lines-lost 5]", "[lines-lost 5]", "", "[lines-left-out 7]"} {
		q := during(float64(day), float64(day+1))
		q.Acts = []audit.Act{audit.SSHLogin}
		checkSearch(t, log, q, want)
	}
}

func TestLogOfMasterd(t *testing.T) {
	log := newLog(t, nil)
	log.Daemon = masterd
	for isCandidate, want := range map[bool]int{false: 0, true: 1} {
		scope := Scope{Members: map[cluster.Name]Member{"node1": {IsCandidate: isCandidate}}}
		if _, findings := searchAll(t, during(0, 1), scope, map[cluster.Name][]Log{"node1": {log}}); len(findings) != want {
			t.Errorf("no log, candidate: %v: got %v, want %d findings", isCandidate, findings, want)
		}
	}

	writeFiles(t, log, map[string]string{"": login(0, "claims to be noded's")})
	r, err := Search(t.Context(), []Log{log}, during(0, 1))
	must(t, err)
	if l, _ := decodeLine(r.Events[0]); l.Daemon != masterd {
		t.Errorf("got the daemon %q, want masterd", l.Daemon)
	}
}

func TestResultFitsMaxBytes(t *testing.T) {
	var text strings.Builder
	for i := range 1000 {
		text.WriteString(format(audit.Line{Time: at(0), Act: audit.HookRun, Op: strings.Repeat("x", 10000), Target: fmt.Sprint(i)}))
	}
	r, err := Search(t.Context(), []Log{newLog(t, map[string]string{"": text.String()})}, during(0, 1))
	must(t, err)

	size := len(slices.Concat[json.RawMessage](r.Events...))
	if !r.Cut || size > MaxBytes || size < MaxBytes-audit.MaxLine || !strings.HasSuffix(listTargets(t, r.Events), " 998 999") {
		t.Errorf("got %d bytes (cut: %v), want the newest %d", size, r.Cut, MaxBytes)
	}
}

func TestInvalidQueries(t *testing.T) {
	for name, spoil := range map[string]func(q *Query){
		"no start":      func(q *Query) { q.Since = time.Time{} },
		"distant end":   func(q *Query) { q.Until = endOfTime },
		"empty period":  func(q *Query) { q.Until = q.Since },
		"no limit":      func(q *Query) { q.Limit = 0 },
		"large limit":   func(q *Query) { q.Limit = MaxLimit + 1 },
		"person":        func(q *Query) { q.Person = "a<b" },
		"request":       func(q *Query) { q.RequestID = `a"b` },
		"long request":  func(q *Query) { q.RequestID = strings.Repeat("a", 129) },
		"empty act":     func(q *Query) { q.Acts = []audit.Act{""} },
		"too many acts": func(q *Query) { q.Acts = slices.Repeat([]audit.Act{audit.Deny}, maxActs+1) },
	} {
		q := during(0, 1)
		spoil(&q)
		if _, err := Search(t.Context(), nil, q); cluster.CodeOf(err) != cluster.CodeBadFormat {
			t.Errorf("%s: got %v, want bad_format", name, err)
		}
	}
}
