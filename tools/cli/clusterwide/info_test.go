package clusterwide

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/console"
)

func TestInfoShowsTheModeOnlyBesideGaneti(t *testing.T) {
	for _, mode := range []cluster.GanetiMode{"", cluster.GanetiPeopleOnly, cluster.GanetiFull} {
		items := listInfoItems(wire.Info{Rolekey: wire.RolekeyInfo{Ganeti: mode}})
		i := slices.IndexFunc(items, func(item console.Item) bool { return item.Key == "Beside Ganeti" })
		if (i >= 0) != (mode != "") || i >= 0 && items[i].Value != string(mode) {
			t.Errorf("mode %q: %v", mode, items)
		}
	}
}
