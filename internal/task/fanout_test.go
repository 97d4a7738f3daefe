package task

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestForEachKeepsLimit(t *testing.T) {
	for limit, want := range map[int]int32{-1: 1, 0: 1, 3: 3, 7: 7, Unlimited: 7} {
		synctest.Test(t, func(t *testing.T) {
			var started atomic.Int32
			release := make(chan struct{})
			go ForEach(make([]int, 7), limit, func(int, int) { started.Add(1); <-release })
			if synctest.Wait(); started.Load() != want {
				t.Errorf("limit %d: %d run at once, want %d", limit, started.Load(), want)
			}
			close(release)
			if synctest.Wait(); started.Load() != 7 {
				t.Errorf("limit %d: %d of 7 have run", limit, started.Load())
			}
		})
	}
}

// A slow item holds one slot only, and its result keeps its place.
func TestMapKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, items := time.Now(), []time.Duration{9, 3, 2, 1}
		got := Map(items, 2, func(d time.Duration) time.Duration { <-time.After(d); return d })
		if !slices.Equal(got, items) || time.Since(start) != 9 {
			t.Errorf("got %v after %v", got, time.Since(start))
		}
	})
}

func TestCollect(t *testing.T) {
	got := Collect([]error{nil, errBoom}, Unlimited, func(err error) (bool, error) { return err == nil, err })
	if want := []Result[error, bool]{{nil, true, nil}, {errBoom, false, errBoom}}; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	if got := Map(nil, Unlimited, func(int) int { return 1 }); len(got) != 0 {
		t.Errorf("no items: got %v", got)
	}
}

// The first results do not wait for a call that hangs, and that call ends with the loop.
func TestStreamYieldsAsResultsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, ended := time.Now(), make(chan error, 3)
		var got []time.Duration
		for r := range Stream(t.Context(), []time.Duration{time.Hour, 2, 1}, func(ctx context.Context, d time.Duration) (time.Duration, error) {
			ended <- Pause(ctx, d, nil)
			return d, nil
		}) {
			if got = append(got, r.Value); len(got) == 2 {
				break
			}
		}
		if err := errors.Join(<-ended, <-ended, <-ended); !slices.Equal(got, []time.Duration{1, 2}) || time.Since(start) != 2 || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v after %v; the calls ended with %v", got, time.Since(start), err)
		}
	})
}

func TestStreamContainsPanic(t *testing.T) {
	failed := map[int]bool{}
	for r := range Stream(t.Context(), []int{3, 4}, func(_ context.Context, size int) (int, error) { index(make([]int, size)); return size, nil }) {
		failed[r.Item] = r.Err != nil
	}
	if len(failed) != 2 || !failed[3] || failed[4] {
		t.Errorf("failed: %v", failed)
	}
}

// A panic frees its slot, so the other items are done.
func TestForEachPassesPanicOn(t *testing.T) {
	done := 0
	err := ContainFunc(func() {
		ForEach([]int{3, 4, 5}, 1, func(_, size int) { index(make([]int, size)); done++ })
	})
	if done != 2 || err == nil || !strings.Contains(err.Error(), "in task/contain_test.go:10 < ") {
		t.Errorf("%d are done, %v", done, err)
	}
}
