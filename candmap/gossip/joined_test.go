package gossip

import (
	"fmt"
	"testing"

	"github.com/hashicorp/memberlist"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// TestNewMemberIsNotSuspicious: a node that is behind refuses a member that its roster lacks,
// and warns only if the roster of that member's map lacks it, too.
func TestNewMemberIsNotSuspicious(t *testing.T) {
	roster := ct.Roster(1, 2, 3)
	for name, c := range map[string]struct {
		named   *candmap.Roster // by the map in force, which has version 5
		node    int
		from    int
		shows   uint64
		suspect bool
	}{
		"joined with a newer map":     {roster, 4, 4, 6, false},
		"moved with a newer map":      {roster, 3, 9, 6, false},
		"the roster is on its way":    {ct.Roster(1, 2, 3, 4), 4, 4, 5, false},
		"shows the map in force":      {roster, 4, 4, 5, true},
		"shows an older map":          {roster, 4, 4, 4, true},
		"moved with the map in force": {roster, 3, 9, 5, true},
		"shows nothing":               {roster, 4, 4, 0, true},
	} {
		m := verifyMap(t, 5, 1)
		m.Roster = c.named.Hash()
		g, warnings := newListener(&believer{view: &candmap.View{Map: m, Roster: roster}})
		id := ct.NodeID(c.node)
		member := &memberlist.Node{Name: id.String(), Addr: ct.Addr(c.from).AsSlice(), Port: cluster.DefaultPorts.Gossip}
		if c.shows > 0 {
			member.Meta = encodeMeta(id, cluster.Version{Epoch: m.Epoch, Version: c.shows})
		}
		err := delegate{&instance{g: g}}.NotifyAlive(member)
		if err == nil {
			t.Fatalf("%s: it was let in", name)
		}
		fmt.Fprintf(newLogWriter(g), "[WARN] memberlist: ignoring alive message for '%s': %s\n", member.Name, err)
		g.reportSuspicious()
		if want := map[bool]int{true: 2}[c.suspect]; warnings.Len() != want || (g.Stats().Strangers > 0) != c.suspect {
			t.Errorf("%s: %+v, %v", name, g.Stats(), warnings.All())
		}
	}
}
