package access

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestG4LateResultServesOnlyItsBasis(t *testing.T) {
	for name, next := range map[string]struct {
		basis       int
		mustBeFresh bool
		want        int32
	}{"same map": {1, false, 1}, "newer map": {2, false, 2}, "new search": {1, true, 2}} {
		synctest.Test(t, func(t *testing.T) {
			var c SlowCheck[int, int32]
			var runs atomic.Int32
			released, began := make(chan struct{}), time.Now()
			report := func(basis int, mustBeFresh bool) (int32, error) {
				return c.Begin(t.Context(), basis, mustBeFresh, func(context.Context) int32 {
					<-released
					return runs.Add(1)
				}).Await(time.Now().Add(time.Second))
			}
			for basis := 1; basis < 4; basis++ {
				if _, err := report(basis, true); !errors.Is(err, ErrLate) || time.Since(began) != time.Second {
					t.Errorf("%s: %v after %v; only the first report should wait", name, err, time.Since(began))
				}
			}
			close(released)
			synctest.Wait()
			for _, want := range []int32{next.want, next.want + 1} {
				if got, err := report(next.basis, next.mustBeFresh); got != want || err != nil {
					t.Errorf("%s: the result of run %d, %v; want %d", name, got, err, want)
				}
			}
		})
	}
}
