package auditsearch

import (
	"fmt"
	"maps"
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

func listed(days float64) string { return format(audit.Line{Time: at(days), Act: audit.AccessListed}) }

func added(days float64, person string) string {
	return changed(days, person, audit.Values{"key1": "k"})
}

func changed(days float64, person string, after audit.Values) string {
	return format(audit.Line{Time: at(days), Act: audit.PersonChanged, Target: person, After: after})
}

func failed(days float64, act audit.Act) string {
	return format(audit.Line{Time: at(days), Act: act, Outcome: audit.Failed})
}

func describeDay(t *testing.T, log Log, day int) string {
	t.Helper()
	a, err := ListAccess(t.Context(), log, at(float64(day)))
	must(t, err)

	var names []string
	for _, h := range a.Holders {
		names = append(names, h.Name)
	}
	return strings.TrimSpace(strings.Join(names, " ") + listGaps(a.Gaps))
}

func TestAccessOfEachDay(t *testing.T) {
	until := audit.Values{"key1": "k", "until": "2027-01-03T01:00:00+01:00"}
	for name, test := range map[string]struct {
		text string
		want []string // for the days 0, 1 and so on
	}{
		"no log":     {"", []string{"[no-list 0]"}},
		"first list": {listed(1.5) + added(1.5, "a"), []string{"[no-list 0]", "a [no-list 0]", "a"}},
		"no list":    {added(0.5, "a"), []string{"a [no-list 0]", "a [no-list 0]"}},
		"removal":    {listed(-1) + added(-1, "a") + changed(1.5, "a", nil), []string{"a", "a", ""}},
		"one hour":   {listed(-1) + added(1.5, "a") + changed(1.54, "a", nil), []string{"", "a", ""}},
		"midnight":   {listed(-1) + added(1, "a") + changed(2, "a", nil), []string{"", "a", "a", ""}},
		"new key":    {listed(-1) + added(-1, "a") + changed(1.5, "a", audit.Values{"key1": "l"}), []string{"a", "a a", "a"}},
		"new list":   {listed(-1) + added(-1, "a") + added(-1, "b") + listed(1.5) + added(1.5, "b"), []string{"a b", "a b", "b"}},
		"expiry":     {listed(-1) + changed(-1, "a", until), []string{"a", "a", ""}},
		"denial":     {listed(-1) + added(-1, "a") + changed(0.5, "a", audit.Values{"key1": "k", "denied": "all"}), []string{"a", ""}},
		"cut line":   {listed(-1) + format(audit.Line{Time: at(-1), Act: audit.PersonChanged, Target: "a", Cut: true}), []string{"a"}},
		"no map":     {listed(-1) + added(-1, "a") + failed(1.5, audit.AccessListed), []string{"a", "a [no-list 0]"}},
		"sources":    {listed(-1) + failed(-1, audit.UnmanagedKey) + listed(0.5), []string{"[other-sources 0]", ""}},
		"leaving": {
			listed(-1) + added(-1, "a") + failed(0.5, audit.ClusterLeave) + format(audit.Line{Time: at(1.5), Act: audit.ClusterLeave}),
			[]string{"a", "a [outside-cluster 0]", "[outside-cluster 0]"},
		},
		"lost lines": {
			listed(-1) + login(1.5, "") + failed(2.5, audit.LinesLost) + listed(3.5),
			[]string{"", "[lines-lost 0]", "[lines-lost 0]", "[lines-lost 0]", ""},
		},
		"damage":     {listed(-1) + login(1.5, "") + "{\n" + listed(2.5), []string{"", "[lines-damaged 1]", "[lines-damaged 1]", ""}},
		"late login": {listed(-1) + added(1.1, "a") + login(0.5, ""), []string{"", "a"}},
		"clock set back": {
			listed(-1) + added(1.5, "a") + changed(1.2, "a", nil),
			[]string{"", "a [clock-set-back 0]", ""},
		},
	} {
		log := newLog(t, map[string]string{"": test.text})
		for day, want := range test.want {
			if got := describeDay(t, log, day); got != want {
				t.Errorf("%s, day %d: got %q, want %q", name, day, got, want)
			}
		}
	}
}

func TestAccessWithFilesThatCannotBeRead(t *testing.T) {
	log := newLog(t, map[string]string{".4.xz": "", ".3.gz": listed(7) + added(7, "a"), ".1": listed(21) + added(21, "b"), "": listed(28)})
	for day, want := range map[int]string{3: "[no-list 0] [unreadable 1]", 16: "a [files-missing 1]", 23: "b"} {
		if got := describeDay(t, log, day); got != want {
			t.Errorf("day %d: got %q, want %q", day, got, want)
		}
	}
}

// TestAccessEqualsASimulation uses weekly files, of which only some start with a list.
func TestAccessEqualsASimulation(t *testing.T) {
	parent := t.TempDir()
	rapid.Check(t, func(r *rapid.T) {
		dir, err := os.MkdirTemp(parent, "")
		must(r, err)
		log := Log{Daemon: noded, Path: filepath.Join(dir, "noded-audit.log")}

		const weeks = 8
		files, allowed := map[string]string{}, map[string]bool{}
		var want []string
		for day := range 7 * weeks {
			suffix, noon := strings.TrimSuffix(fmt.Sprint(".", weeks-1-day/7), ".0"), float64(day)+0.5
			if day == 0 || (day%7 == 0 && rapid.IntRange(0, 3).Draw(r, "list") == 3) {
				files[suffix] += listed(noon)
				for person := range allowed {
					files[suffix] += added(noon, person)
				}
			}

			seen := maps.Clone(allowed)
			person := rapid.SampledFrom(strings.Fields("a b c d e f")).Draw(r, "person")
			seen[person] = true
			if allowed[person] {
				delete(allowed, person)
				files[suffix] += changed(noon, person, nil)
			} else {
				allowed[person] = true
				files[suffix] += added(noon, person)
			}
			want = append(want, strings.Join(slices.Sorted(maps.Keys(seen)), " "))
		}
		writeFiles(r, log, files)

		day := rapid.IntRange(1, len(want)-1).Draw(r, "day")
		if got := describeDay(t, log, day); got != want[day] {
			r.Fatalf("got %q, want %q", got, want[day])
		}
	})
}

func TestPeriodsOfHolders(t *testing.T) {
	key := audit.Values{"key": "u", "comment": "vendor"}
	unmanaged := func(days float64, op, target string) string {
		l := audit.Line{Time: at(days), Act: audit.UnmanagedKey, Op: op, Target: target, After: key}
		if op == "removed" {
			l.Before, l.After = key, nil
		}
		return format(l)
	}

	for name, test := range map[string]struct{ text, want string }{
		"whole day":  {added(-1, "a"), "a -"},
		"twice":      {added(0.25, "a") + changed(0.5, "a", nil) + added(0.75, "a"), "a 06-12 18-"},
		"expiry":     {changed(-1, "a", audit.Values{"key1": "k", "until": "2027-01-01T09:00:00Z"}), "a -09"},
		"new list":   {unmanaged(-1, "", "/f:1") + listed(0.25) + unmanaged(0.5, "", "/f:1"), "/f:1 -"},
		"moved line": {unmanaged(0.25, "added", "/f:7") + unmanaged(0.5, "removed", "/f:3"), "/f:7 06-12"},
		"other file": {unmanaged(0.25, "added", "/f:7") + unmanaged(0.5, "removed", "/g:7"), "/f:7 06-"},
	} {
		a, err := ListAccess(t.Context(), newLog(t, map[string]string{"": listed(-1) + test.text}), at(0))
		must(t, err)

		hour := func(t time.Time) string {
			if t.IsZero() {
				return ""
			}
			return t.Format("15")
		}
		var got []string
		for _, h := range CleanAccess("node1", a).Holders {
			got = append(got, h.Name)
			for _, p := range h.Periods {
				got = append(got, hour(p.Since)+"-"+hour(p.Until))
			}
		}
		if strings.Join(got, " ") != test.want || len(a.Gaps) > 0 {
			t.Errorf("%s: got %q and the gaps %v, want %q", name, got, a.Gaps, test.want)
		}
	}
}

func TestAccessOnTheDayOfTheJoin(t *testing.T) {
	log := newLog(t, map[string]string{"": line(0.1, audit.DaemonStarted) + listed(0.5) + added(0.5, "a") + line(0.5, audit.ClusterJoin)})
	for isReadded, want := range map[bool]int{false: 0, true: 1} {
		a, err := ListAccess(t.Context(), log, at(0))
		must(t, err)

		answers := []Access{CleanAccess("node1", a)}
		scope := Scope{Members: map[cluster.Name]Member{"node1": {Added: at(0.25), IsReadded: isReadded}}}
		if findings := scope.DescribeAccess(answers, at(0)); len(findings) != want || len(answers[0].Gaps) != want {
			t.Errorf("added again: %v: got %v and the gaps %v, want %d of each", isReadded, findings, answers[0].Gaps, want)
		}
	}
}

func TestKeysOfHolders(t *testing.T) {
	log := newLog(t, map[string]string{"": listed(-1) +
		format(audit.Line{Time: at(-1), Act: audit.UnmanagedKey, Target: "/a:1", After: audit.Values{"key": "u", "comment": "c"}}) +
		format(audit.Line{Time: at(-1), Act: audit.NodeAccess, Target: "alice", After: audit.Values{"keys": "m,n"}}) +
		changed(-1, "alice", audit.Values{"key1": "a", "key1_options": "x", "key2": "b", "key2_options": "y", "denied": "key1", "from": "f"})})
	a, err := ListAccess(t.Context(), log, at(0))
	must(t, err)

	const want = "[{person alice [b] map[from:f key1_options:y]} {node alice [m n] map[]} {key /a:1 [u] map[comment:c]}]"
	var rows []string
	for _, h := range a.Holders {
		rows = append(rows, fmt.Sprintf("{%s %s %s %s}", h.Kind, h.Name, h.Keys, h.Details))
	}
	if got := fmt.Sprint(rows); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAccessIsBounded(t *testing.T) {
	var text strings.Builder
	sent := Access{Node: "other", Holders: []Holder{{Kind: "\x1b"}, {Kind: Person, Name: strings.Repeat("x", 2*audit.MaxLine)}}}
	for i := range 200 {
		name := fmt.Sprint(i, strings.Repeat("x", 5000))
		text.WriteString(added(0.5, name))
		sent.Holders = append(sent.Holders, Holder{Kind: Person, Name: name})
	}

	read, err := ListAccess(t.Context(), newLog(t, map[string]string{"": listed(-1) + text.String()}), at(0))
	must(t, err)
	if len(read.Holders) > MaxAccessBytes/5000 || listGaps(read.Gaps) != " [too-many 0]" {
		t.Errorf("read %d holders and the gaps %v, want fewer and too-many", len(read.Holders), read.Gaps)
	}

	clean := CleanAccess("node2", sent)
	if clean.Node != "node2" || len(clean.Holders) > MaxAccessBytes/5000 || listGaps(clean.Gaps) != " [lines-damaged 2] [too-many 0]" {
		t.Errorf("got %d holders of %s and the gaps %v", len(clean.Holders), clean.Node, clean.Gaps)
	}
}

func TestInvalidDays(t *testing.T) {
	for _, day := range []time.Time{{}, at(0.5)} {
		if _, err := ListAccess(t.Context(), newLog(t, nil), day); cluster.CodeOf(err) != cluster.CodeBadFormat {
			t.Errorf("%v: got %v, want bad_format", day, err)
		}
	}
}
