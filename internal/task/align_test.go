package task

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// runWithTicks runs a test in virtual time, in a process that aligns its pauses.
func runWithTicks(t *testing.T, test func(t *testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		StartTicks()
		defer origin.Store(nil)
		test(t)
	})
}

func TestAlignedLoopsShareWakeUps(t *testing.T) {
	runWithTicks(t, func(t *testing.T) {
		var mu sync.Mutex
		var loops sync.WaitGroup
		began, wakeUps := time.Now(), map[time.Duration]bool{}
		for i, period := range []time.Duration{time.Second, time.Second, time.Second, 5 * time.Second} {
			loops.Go(func() {
				_ = Pause(t.Context(), time.Duration(i)*170*time.Millisecond, nil)
				for range time.Minute / period {
					_ = Pause(t.Context(), Align(period), nil)
					mu.Lock()
					wakeUps[time.Since(began)] = true
					mu.Unlock()
					_ = Pause(t.Context(), 3*time.Millisecond, nil) // its work
				}
			})
		}
		loops.Wait()
		if len(wakeUps) != 60 {
			t.Errorf("four loops woke up at %d different times in a minute, want 60", len(wakeUps))
		}
	})
}

func TestAlignKeepsTheBound(t *testing.T) {
	runWithTicks(t, func(t *testing.T) {
		began := time.Now()
		for range 200 {
			for _, d := range []time.Duration{tick, 1250 * time.Millisecond, 5 * time.Second, time.Hour} {
				if got := Align(d); got <= d-tick || got > d || (time.Since(began)+got)%tick != 0 {
					t.Fatalf("Align(%s) = %s, %s after a tick", d, got, time.Since(began))
				}
			}
			if short := tick - 1; Align(short) != short {
				t.Fatalf("Align(%s) = %s", short, Align(short))
			}
			_ = Pause(t.Context(), 25*time.Millisecond, nil)
		}
	})
}

func TestShiftTicks(t *testing.T) {
	runWithTicks(t, func(t *testing.T) {
		_ = Pause(t.Context(), 300*time.Millisecond, nil)
		ShiftTicks()
		_ = Pause(t.Context(), 100*time.Millisecond, nil)
		if got := Align(time.Second); got != 900*time.Millisecond {
			t.Errorf("the next tick is in %s, want 900ms", got)
		}
	})
}

func TestNoAlignmentWithoutStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ShiftTicks()
		_ = Pause(t.Context(), 300*time.Millisecond, nil)
		if got := Align(time.Second); got != time.Second {
			t.Errorf("Align(1s) = %s", got)
		}
	})
}
