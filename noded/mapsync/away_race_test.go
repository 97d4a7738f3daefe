package mapsync

import (
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
)

// TestDoubtEndsDuringDelivery: another call ends the doubt of a node that was away, before or after the
// keeper has judged the master's map. The master must not get an outdated refusal.
func TestDoubtEndsDuringDelivery(t *testing.T) {
	for moment := 1; moment <= 3; moment++ {
		f := newFleet(t)
		feed, next, reads := f.add(4), ct.Next(f.first), 0
		f.clock.Advance(time.Hour)
		f.onClock = func() {
			if reads++; reads == moment {
				feed.cfg.Keeper.Vouch()
			}
		}
		ack, err := feed.deliverMaps(t.Context(), []candmap.Envelope{ct.Seal(next, 1, 2)}, nil)
		if err != nil || ack.Version != next.At() {
			t.Errorf("moment %d: the node holds map %s: %v", moment, ack.Version, err)
		}
	}
}
