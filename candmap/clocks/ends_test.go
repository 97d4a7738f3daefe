package clocks

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
)

func TestMargins(t *testing.T) {
	for name, c := range map[string]struct {
		offsets     []int // the first is that of the node
		uncertainty string
		passes      time.Duration // seconds after the expiry
	}{
		"within the allowance": {[]int{-30, 0}, "", 30},
		"node ahead":           {[]int{900, 0}, "", 30},
		"another one behind":   {[]int{0, -900}, "", 30},
		"node behind":          {[]int{-900, 0}, "node's clock", 930},
		"master ahead":         {[]int{-900, -900}, "ahead of most", 930},
		"master behind":        {[]int{900, 900}, "behind most", 30},
		"two clocks":           {[]int{-900}, "no majority", 930},
	} {
		readings := makeReadings(c.offsets...)
		all := MakeMargins(readings, 30*time.Second)
		all.AddReading(cluster.NodeID{}, readings[0])
		m, end := all.FindMargin(cluster.NodeID{}), noon.Add(c.passes*time.Second)
		if m.HasPassed(noon, end.Add(-time.Second)) || !m.HasPassed(noon, end) {
			t.Errorf("%s: %+v does not pass at %s", name, m, end)
		}
		if c.uncertainty != "" {
			end = time.Time{}
		}
		if !m.StateEnd(noon).Equal(end) || !strings.Contains(m.Uncertainty, c.uncertainty) {
			t.Errorf("%s: %+v states %s", name, m, m.StateEnd(noon))
		}
	}
}
