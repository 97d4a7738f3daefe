package noded

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

func TestGCPercentFollowsTheHeap(t *testing.T) {
	awaitPercent := func(want uint64) {
		t.Helper()
		percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
			runtime.GC()
			if metrics.Read(percent); percent[0].Value.Uint64() == want {
				return
			}
		}
		t.Fatalf("GOGC is %d, want %d", percent[0].Value.Uint64(), want)
	}
	adaptGCPercent(defaultGCPercent)
	keys := make([]byte, 2*largeHeap)
	awaitPercent(largeHeapGCPercent)
	runtime.KeepAlive(keys)
	awaitPercent(defaultGCPercent)
}
