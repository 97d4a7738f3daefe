package rapi_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const describedUnits = `[grant.etcd]
to = ["all"]
secret = "token"
restart = "etcd.service"
[grant.plain]
to = ["all"]
secret = "token"
[grant.web]
to = ["all"]
secret = "token"
reload = "web.service"
`

func newUnitsBench(t *testing.T) *bench {
	b := newGrantsBench(t)
	b.Services = map[cluster.NodeID]rpc.GrantsReport{}
	return b
}

func TestAllowRestart(t *testing.T) {
	const path = "/2/grants/allow-restart"
	b := newUnitsBench(t)
	b.put(wire.GrantsPut{Text: describedUnits})
	active := rpc.GrantsReport{Services: []rpc.ServiceReport{{Unit: "etcd.service", State: rpc.ServiceActive}}}
	due := active
	due.Units = []rpc.UnitReport{{Unit: "etcd.service", Since: b.Now(), Pending: true, Restart: true}}
	b.Services = map[cluster.NodeID]rpc.GrantsReport{statetest.ID(1): due, statetest.ID(2): active, statetest.ID(3): active}
	before := b.state()
	var got wire.AllowedRestarts
	if b.want("POST", path, `{"unit":"etcd"}`, &got); len(got.Nodes) > 0 || b.state() != before {
		t.Errorf("nothing is blocked: %+v", got)
	}
	delete(b.Services, statetest.ID(3))
	want := wire.AllowedRestarts{Unit: "etcd.service", Nodes: []string{"node1.lab.test"}, Ignored: []wire.RestartObstacle{
		{Node: "node3.lab.test", Reason: "node3.lab.test does not say whether the unit runs"},
	}}
	for _, call := range [][2]string{{path, `{"unit":"etcd","dry_run":true}`}, {path + "?dry-run=1", `{"unit":"etcd"}`}} {
		if b.want("POST", call[0], call[1], &got); !reflect.DeepEqual(got, want) || b.state() != before {
			t.Errorf("%v: %+v", call, got)
		}
	}
	b.want("POST", path, `{"unit":"etcd.service"}`, &got)
	if o := b.state().FindRestarts("etcd.service").Override; !reflect.DeepEqual(got, want) || len(o.Due) != 1 || !slices.Equal(o.Ignored, []cluster.NodeID{statetest.ID(3)}) {
		t.Errorf("%+v, stored: %+v", got, o)
	}
	b.refuse("POST", path, `{"unit":"web"}`, 404)
	b.refuse("POST", path, `{}`, 404)
}

func TestApplyWarnsOfUnitThatCannotReload(t *testing.T) {
	b := newUnitsBench(t)
	for i := 1; i <= 2; i++ {
		b.Services[statetest.ID(i)] = rpc.GrantsReport{Services: []rpc.ServiceReport{{Unit: "etcd.service", CannotReload: true}, {Unit: "web.service", CannotReload: i == 2}}}
	}
	for _, dry := range []bool{true, false, false} {
		text := strings.Join(b.put(wire.GrantsPut{Text: describedUnits, DryRun: dry}).Warnings, "\n")
		if !strings.Contains(text, "unit web.service cannot reload on node2.lab.test,") || strings.Contains(text, "etcd.service") ||
			strings.Contains(text, "can reload: node3.lab.test") != dry {
			t.Errorf("dry run %t: %q", dry, text)
		}
	}
}
