package leader

import (
	"testing"
	"testing/synctest"

	"rolekey/candmap"
)

// However many nodes are silent, the one after them gets maps and beacons before any time passes.
func TestG4SilentNodesDelayNoDelivery(t *testing.T) {
	ids := nodeIDs(5000)
	env, at := theMap()
	d := delivery{nodes: ids, env: env, at: at}
	for name, deliver := range map[string]func(*testing.T, *pusher){
		"map":          func(t *testing.T, p *pusher) { p.deliverToAll(t.Context(), d, nil) },
		"confirmation": func(t *testing.T, p *pusher) { p.deliverToUnconfirmed(t.Context(), d) },
		"beacon":       func(t *testing.T, p *pusher) { p.deliverBeacon(t.Context(), ids, candmap.Envelope{}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			world, last := newNodeds(), ids[len(ids)-1]
			world.up(last)
			p, done := fakePusher(world), make(chan struct{})
			go func() { defer close(done); deliver(t, p) }()
			if synctest.Wait(); p.contacts.getContact(last).At.IsZero() {
				t.Errorf("%s: the node that answers waits behind silent ones", name)
			}
			<-done
			p.drainDeliveries()
		})
	}
}
