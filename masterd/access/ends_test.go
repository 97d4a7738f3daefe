package access

import (
	"testing"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// observeClocks is observe with the offsets of the nodes 2 to 4 from the master's clock.
func (w *world) observeClocks(offsets ...time.Duration) Input {
	var readings []clocks.Reading
	for i, offset := range offsets {
		readings = append(readings, clocks.Reading{Node: statetest.Name(i + 2), Offset: offset})
	}
	in := w.observe()
	in.Clocks = clocks.MakeMargins(readings, clocks.MaxAllowance)
	for i, r := range readings {
		in.Clocks.AddReading(statetest.ID(i+2), r)
	}
	return in
}

func TestEndsDependOnClocks(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.silence(4)
	w.take("bob")
	w.hear(1, 2, 3)
	revoked := w.Now
	w.Now = *w.list()[0].Until
	if e := ListRemaining(w.observeClocks(0, 0, 0))[0]; e.Until == nil || e.Until.Sub(w.Now) != clocks.MaxAllowance {
		t.Errorf("within the allowance: %s", e)
	}
	w.Now = w.Now.Add(time.Hour)
	wantUncertainty := func(in Input) {
		t.Helper()
		if e := ListRemaining(in)[0]; e.Credential != remaining.SSHKey || e.Until != nil || e.EndUnknown == "" {
			t.Errorf("the end is not in doubt: %s", e)
		}
	}
	wantUncertainty(w.observeClocks(0, 0, -day))
	wantUncertainty(w.observeClocks(-day, -day))
	w.edit(4, func(n *Node) { n.FreshAt = revoked.Add(day) })
	wantUncertainty(w.observeClocks(0, 0, 0))
}

func TestUntilEndsAlthoughTheMasterIsBehind(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.give("carol", func(a *state.Admin) { a.Until = w.Now.Add(time.Hour).Truncate(time.Second) })
	w.silence(4)
	w.hear(1, 2, 3)
	if list := ListRemaining(w.observeClocks(day, day)); len(list) != 1 || list[0].Node != statetest.Name(4) {
		t.Errorf("the list is %v", list)
	}
}
