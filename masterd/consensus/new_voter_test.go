package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// TestG11VoterThatMissedAPromotion: a voter is down while another one is replaced. When it is back, the
// leader has failed. It elects the new voter, but only on the evidence of a newer map.
func TestG11VoterThatMissedAPromotion(t *testing.T) {
	for name, c := range map[string]struct{ isMapNewer, isListed, wantElected bool }{
		"a newer map lists the voter":  {true, true, true},
		"the map is not newer":         {false, true, false},
		"a newer map does not list it": {true, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLAN()
			lead := founded(t, l)
			leaver, late := grow(t, lead, 2), grow(t, lead, 3)
			until(t, time.Minute, "the third voter has the log", func() bool { return late.node.LastIndex() == lead.node.LastIndex() })
			late.kill()

			next := grow(t, lead, 4)
			if err := lead.node.RemoveServer(t.Context(), leaver.id); err != nil {
				t.Fatal(err)
			}
			head := lead.node.State().Head()
			leaver.kill()
			lead.kill()

			voters := []raft.ServerID{lead.id, late.id, leaver.id}
			if c.isListed {
				voters[2] = next.id
			}
			if c.isMapNewer {
				head.Version.Version++
			}
			l.hooks.Voters = func() []raft.ServerID { return voters }
			l.hooks.Map = func() (cluster.Version, cluster.Digest) { return head.Version, head.Hash }
			late.start()

			time.Sleep(time.Minute) // why-sleep: virtual time
			if got := next.node.Leads(); got != c.wantElected {
				t.Errorf("%s: the new voter leads: %t, want %t", name, got, c.wantElected)
			}
		})
	}
}
