package gossip_test

import (
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/tests/harness/suite"
)

// After a new map all nodes change their metadata. In a large cluster that must not hold up
// announcements, which tell nodes that missed the next map of it.
func TestAnnouncementsPassMetadata(t *testing.T) {
	suite.Require(t, suite.Slow)
	inBubble(t, 80, func(fl *fleet) {
		fl.startAll()
		time.Sleep(2 * time.Minute) // why-sleep: virtual time, until the nodes have met
		fl.m = ct.Next(fl.m)
		env := ct.Seal(fl.m, 1, 2, 3)
		for _, p := range fl.nodes {
			if _, err := p.k.Deliver(t.Context(), []candmap.Envelope{env}, nil); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second) // why-sleep: virtual time, until they show the new version
		b := fl.beacon(time.Second, 1, 2)
		fl.nodes[0].announce(t, b)
		if took := fl.until("all have heard", time.Minute, func() bool { return all(fl.nodes, holding(b)) }); took > 5*time.Second {
			t.Errorf("an announcement took %v to reach all nodes", took)
		}
	})
}

// Each removal of a node replaces the gossip key, and all nodes then restart memberlist. They tell each
// other about every member again, which fills memberlist's packets for a time that grows with the
// cluster. Announcements must not wait for that.
func TestAnnouncementsPassMembersAfterRestart(t *testing.T) {
	suite.Require(t, suite.Slow)
	inBubble(t, 100, func(fl *fleet) {
		fl.startAll()

		b := fl.beacon(time.Second, 1, 2)
		fl.nodes[0].announce(t, b)
		took := fl.until("all have heard", time.Minute, func() bool { return all(fl.nodes, holding(b)) })
		if took > 5*time.Second {
			t.Errorf("an announcement took %v to reach all nodes, want at most 5 s", took)
		}
	})
}
