package task

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryDoublesPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var at []time.Duration
		err := Retry(t.Context(), Backoff{First: 10, Max: 50}, func() (bool, error) {
			at = append(at, time.Since(start))
			return len(at) == 6, nil
		})
		if err != nil || !slices.Equal(at, []time.Duration{0, 10, 30, 70, 120, 170}) {
			t.Errorf("tried at %v: %v", at, err)
		}
	})
}

func TestRetryStops(t *testing.T) {
	b := Backoff{First: time.Hour, Max: time.Hour}
	if err := Retry(t.Context(), b, func() (bool, error) { return false, errBoom }); !errors.Is(err, errBoom) {
		t.Errorf("after an error: %v", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	if err := Retry(ctx, b, func() (bool, error) { cancel(errBoom); return false, nil }); !errors.Is(err, errBoom) {
		t.Errorf("after the end of the context: %v", err)
	}
}

func TestJitter(t *testing.T) {
	seen := map[time.Duration]bool{Jitter(0): true}
	for range 1000 {
		seen[Jitter(4)] = true
	}
	if len(seen) != 5 || !seen[0] || !seen[2] || !seen[3] || !seen[4] || !seen[5] {
		t.Errorf("got %v", seen)
	}
}
