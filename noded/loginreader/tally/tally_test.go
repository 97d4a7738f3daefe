package tally

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/internal/report/audit"
	_ "rolekey/tests/harness/seeded"
)

var start = time.Date(2027, 1, 6, 0, 0, 0, 0, time.UTC)

func makeLogin(pid int, key string, at time.Duration) audit.Event {
	return audit.Event{
		Act:    audit.SSHLogin,
		Caller: audit.Caller{Remote: fmt.Sprintf("192.0.2.%d:4000", pid%200)},
		Op:     "publickey",
		Target: fmt.Sprint("pid ", pid),
		After:  audit.Values{"key": key},
		Time:   start.Add(at),
	}
}

func makeLine(e audit.Event) audit.Line {
	return audit.Line{Time: e.Time, Op: e.Op, Target: e.Target, Count: e.Count, After: e.After}
}

// drawLogins returns bursts of logins with a few keys. The clock may be set back between two bursts.
func drawLogins(t *rapid.T) (logins []audit.Event) {
	var now time.Duration
	for range rapid.IntRange(1, 5).Draw(t, "bursts") {
		now += rapid.SampledFrom([]time.Duration{0, time.Minute, time.Hour, -24 * time.Hour}).Draw(t, "pause")
		keys := rapid.IntRange(1, 3).Draw(t, "keys")
		step := rapid.SampledFrom([]time.Duration{0, time.Millisecond, time.Second}).Draw(t, "step")
		for i := range rapid.SampledFrom([]int{1, 61, 62, 400}).Draw(t, "logins") {
			now += step
			logins = append(logins, makeLogin(len(logins), fmt.Sprint("key", i%keys), now))
		}
	}
	return logins
}

func addAll(tally *Tally, logins []audit.Event) (events []audit.Event) {
	for _, l := range logins {
		events = append(events, tally.Add(l)...)
	}
	return events
}

func countByKey(events []audit.Event) map[string]int64 {
	counts := map[string]int64{}
	for _, e := range events {
		counts[e.After["key"]] += 1 + e.Count
	}
	return counts
}

func TestLinesAndCountsAddUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var tally Tally
		logins := drawLogins(t)
		events := append(addAll(&tally, logins), tally.Drain()...)
		if got, want := countByKey(events), countByKey(logins); !maps.Equal(got, want) || tally.HasCounts() {
			t.Fatalf("the log has %v, want %v", got, want)
		}

		for _, e := range events {
			span := e.Time.Sub(e.After.ParseTime("first"))
			isValid := span >= 0 && span <= audit.MaxCountSpan && e.After.ParseTime("last").Equal(e.Time) &&
				strings.Count(e.After["from"], ",") < maxAddresses
			if e.Count > 0 && !isValid {
				t.Fatalf("invalid count %+v", e)
			}
		}
	})
}

// The crash loses the pending counts, and the end of the log.
func TestReadingAgainDoublesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		logins := drawLogins(t)
		events := addAll(&Tally{}, logins[:rapid.IntRange(0, len(logins)).Draw(t, "read")])
		events = events[:rapid.IntRange(0, len(events)).Draw(t, "written")]

		var logged Logged
		for _, e := range events {
			logged.AddLine(makeLine(e))
			logged.AddLine(makeLine(e))
		}

		var tally Tally
		for _, l := range logins {
			if !logged.Claim(l) {
				events = append(events, tally.Add(l)...)
			}
		}
		if got, want := countByKey(append(events, tally.Drain()...)), countByKey(logins); !maps.Equal(got, want) {
			t.Fatalf("the log has %v, want %v", got, want)
		}
	})
}

func TestAllowanceIsMeasuredByTheLoginsTime(t *testing.T) {
	for step, want := range map[time.Duration]int{0: burst, interval: 1000} {
		var tally Tally
		lines := 0
		for i := range 1000 {
			for _, key := range []string{"steady", fmt.Sprint("once", i)} {
				for _, e := range tally.Add(makeLogin(0, key, time.Duration(i)*step)) {
					lines += int(1 - min(e.Count, 1))
				}
			}
		}

		if lines != 1000+want {
			t.Errorf("with a login every %v, the steady key has %d lines, want %d", step, lines-1000, want)
		}
	}
}

func TestCountHasTheLoginsOfASecondFactor(t *testing.T) {
	count := makeLogin(3, "key", 2*time.Second)
	count.Count = 1
	count.After["first"] = audit.FormatTime(start)

	var logged Logged
	logged.AddLine(makeLine(count))
	if logged.Claim(makeLogin(1, "other", 0)) || !logged.Claim(makeLogin(1, "", 0)) || logged.Claim(makeLogin(2, "key", time.Second)) {
		t.Error("a count of one login must stand for one login with its key or without a known key")
	}
}
