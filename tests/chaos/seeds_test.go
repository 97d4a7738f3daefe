package chaos

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
)

// number reads a number from the environment; ok is false if there is none.
func number(t *testing.T, name string) (n uint64, ok bool) {
	text := os.Getenv(name)
	if text == "" {
		return 0, false
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n, true
}

// stuckAfter is longer than any run takes.
const stuckAfter = 20 * time.Minute

// seeds runs plans with the seeds from 1 on, a few of them. make chaos says how long to go on, or
// which seed to repeat. A failure names the command that repeats it.
func seeds(t *testing.T, test string, few uint64, run func(*testing.T, uint64) (*Run, error)) {
	first, last, end := uint64(1), few, time.Time{}
	if seconds, ok := number(t, "ROLEKEY_CHAOS_SECONDS"); ok {
		end, last = time.Now().Add(time.Duration(seconds)*time.Second), ^uint64(0)
		first = uint64(time.Now().UnixMilli()) % 1e9
	}
	if seed, ok := number(t, "ROLEKEY_CHAOS_SEED"); ok {
		first, last = seed, seed
	}
	for seed := first; seed <= last && (end.IsZero() || time.Now().Before(end)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			began := time.Now()
			defer time.AfterFunc(stuckAfter, func() {
				debug.SetTraceback("all")
				panic(fmt.Sprintf("%s hangs with seed %d", test, seed))
			}).Stop()
			var r *Run
			defer func() { report(t, test, seed, r, time.Since(began)) }() // also after FailNow
			var err error
			if r, err = run(t, seed); err != nil {
				t.Error(err)
			}
			for _, f := range judge.Check(r.History()) {
				t.Error(f)
			}
		})
	}
}

func report(t *testing.T, test string, seed uint64, r *Run, took time.Duration) {
	result := "ok"
	if t.Failed() {
		result = "FAILED"
		t.Logf("to repeat it: make chaos SEED=%d ONLY=%s", seed, test)
	}
	if r == nil {
		return
	}
	if t.Failed() {
		printRecord(t, r)
	}
	fmt.Printf("%s %s seed %d, %d nodes, %d clients, pool %d, in %.0f s: %s: %s\n", time.Now().Format(time.TimeOnly), test, seed,
		r.plan.Nodes, r.plan.Clients, r.plan.Pool, took.Seconds(), result, r.summary())
}

func printRecord(t *testing.T, r *Run) {
	t.Logf("faults and events:\n%s", strings.Join(r.Notes(), "\n"))
	for _, o := range r.History().Ops {
		t.Log(&o)
	}
}
