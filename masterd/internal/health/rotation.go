package health

import (
	"time"

	"rolekey/internal/grants"
)

// RateRotation returns the level of an unfinished rotation. Verify gives it the same.
func RateRotation(r grants.Rotation, now time.Time) Level {
	switch {
	case r.Recovered || r.IsOverdue(now):
		return Error
	case r.Exposed || r.NeedsStep:
		return Warning
	}
	return Busy
}

// MeasureWait returns how long the rotation of an authority has lasted; zero if there is none.
func (f *Facts) MeasureWait(authority string) time.Duration {
	for _, r := range f.Rotations {
		if r.Authority == authority {
			return max(f.Now.Sub(r.Since), time.Second)
		}
	}
	return 0
}
