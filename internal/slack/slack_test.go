package slack

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLimitsGrowOnlyAfterSet(t *testing.T) {
	t.Cleanup(func() { Set(0) })
	synctest.Test(t, func(t *testing.T) {
		for _, want := range []time.Duration{time.Second, 11 * time.Second} {
			began := time.Now()
			ctx, cancel := WithTimeout(t.Context(), time.Second)
			<-ctx.Done()
			cancel()
			if took := time.Since(began); took != want {
				t.Errorf("the limit ended after %v, want %v", took, want)
			}
			Set(10 * time.Second)
		}
	})
}
