package cluster

import (
	"testing"
	"time"
)

func TestMeaningOfZero(t *testing.T) {
	zero, early, late := time.Time{}, time.Unix(1, 0), time.Unix(2, 0)
	for name, c := range map[string]struct {
		pick             func(a, b time.Time) time.Time
		ofBoth, withZero time.Time
	}{
		"PickEarlier":       {PickEarlier, early, zero},
		"PickLater":         {PickLater, late, early},
		"PickEarlierExpiry": {PickEarlierExpiry, early, early},
		"PickLaterExpiry":   {PickLaterExpiry, late, zero},
	} {
		for other, want := range map[time.Time]time.Time{late: c.ofBoth, zero: c.withZero} {
			if !c.pick(early, other).Equal(want) || !c.pick(other, early).Equal(want) {
				t.Errorf("%s of %v and %v is not %v", name, early, other, want)
			}
		}
	}
}
