package footprint

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySmallHeapsAreCollectedEarly(t *testing.T) {
	const mib = 1 << 20
	for h, want := range map[heap]bool{
		{live: 2 * mib, used: 2 * mib, goal: 4 * mib}:       false,
		{live: 2 * mib, used: 3 * mib, goal: 4 * mib}:       true,
		{live: 100 * mib, used: 190 * mib, goal: 200 * mib}: false,
		{live: 5 * mib, used: 6 * mib, goal: 4 * mib}:       false, // GOMEMLIMIT is too low
	} {
		if got := h.isHalfFull(); got != want {
			t.Errorf("%+v: %t, want %t", h, got, want)
		}
	}
}

var garbage []byte

func TestCollectSoonWaitsForRest(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	synctest.Test(t, func(t *testing.T) {
		StartEarlyCollection()
		defer collector.Store(nil)
		for runtime.GC(); !readHeap().isHalfFull(); {
			garbage = make([]byte, 64<<10)
		}
		for range 3 {
			CollectSoon()
			time.Sleep(collectPause - time.Nanosecond) // why-sleep: virtual time
		}
		if synctest.Wait(); !readHeap().isHalfFull() {
			t.Error("it collected between two maps")
		}
		time.Sleep(time.Nanosecond) // why-sleep: virtual time
		if synctest.Wait(); readHeap().isHalfFull() {
			t.Error("it did not collect at rest")
		}
	})
}
