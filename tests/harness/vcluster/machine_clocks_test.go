package vcluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestNodeClocks: each fault moves the date, the boot clock and the monotonic reading as on a real machine.
func TestNodeClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Machines(t, 1, Options{})
		n := c.Node(1)
		for _, row := range []struct {
			name       string
			fault      func()
			date, boot time.Duration
		}{
			{"step", func() { n.StepClock(-time.Hour) }, -time.Hour, 0},
			{"slew", func() { n.SlewClocks(time.Minute) }, time.Minute, time.Minute},
			{"reboot", n.Reboot, 0, -time.Minute},
			{"pause", func() { defer n.Pause()(); c.Pass(time.Second) }, 0, 0},
			{"drift", func() { n.SetDrift(0.5); c.Pass(2 * time.Second) }, 3 * time.Second, 3 * time.Second},
		} {
			before := n.clocks()
			row.fault()
			after := n.clocks()
			date, boot, monotonic := after.Wall.Round(0).Sub(before.Wall), after.Boot-before.Boot, after.Wall.Sub(before.Wall)
			if date != row.date || boot != row.boot || monotonic != row.boot {
				t.Errorf("%s: the date moved by %v, the boot clock by %v, the monotonic reading by %v", row.name, date, boot, monotonic)
			}
		}
	})
}
