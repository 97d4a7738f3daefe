package waittest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/task"
)

// recorder is a test that keeps its failure.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestRealTime(t *testing.T) {
	checks := 0
	Wait{Limit: time.Minute}.UntilTrue(t, "the third check", func() bool { checks++; return checks == 3 })
	if checks != 3 {
		t.Errorf("%d checks", checks)
	}
}

func TestPauses(t *testing.T) {
	for _, c := range []struct{ every, after, least, most time.Duration }{
		{time.Second, 0, 0, 0},
		{time.Second, 2500 * time.Millisecond, 3 * time.Second, 3 * time.Second},
		{0, time.Millisecond, minPause, minPause},
		{0, time.Minute, time.Minute, time.Minute + maxPause},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			took := Wait{Limit: time.Hour, Every: c.every}.UntilTrue(t, "the time", func() bool { return time.Since(start) >= c.after })
			if took < c.least || took > c.most {
				t.Errorf("%+v: took %v", c, took)
			}
		})
	}
}

func TestFailureHasTheLastReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, checks := &recorder{TB: t}, 0
		Wait{Limit: 2 * time.Second, Every: time.Second}.Until(r, "a map", func() error { checks++; return fmt.Errorf("reason %d", checks) })
		if want := "waited 3s for: a map: reason 4"; r.failure != want {
			t.Errorf("%q, want %q", r.failure, want)
		}
	})
}

func TestInterruptedCheckKeepsTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		checks := 0
		_, err := Wait{Limit: time.Hour}.Poll(ctx, func() error {
			if checks++; checks == 1 {
				return errors.New("no master")
			}
			cancel()
			return ctx.Err()
		})
		if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "no master") {
			t.Error(err)
		}
	})
}

func TestOnlyReportedChangesAreSeen(t *testing.T) {
	for _, reported := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var bell task.Bell
			var done atomic.Bool
			time.AfterFunc(time.Millisecond, func() {
				if done.Store(true); reported {
					bell.Ring()
				}
			})
			took, err := Wait{Limit: time.Hour, Changed: bell.Wait}.Poll(t.Context(), Check(done.Load))
			if want := map[bool]time.Duration{true: time.Millisecond, false: time.Hour}[reported]; took != want || (err == nil) != reported {
				t.Errorf("reported %v: took %v: %v", reported, took, err)
			}
		})
	}
}
