package restarts

import (
	"strings"
	"testing"

	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestRefusalSaysThatUnitDiedOfItsRestart(t *testing.T) {
	w := newWorld(t)
	report := rpc.GrantsReport{Services: []rpc.ServiceReport{{Unit: etcd, State: rpc.ServiceStopped, Died: true}}}
	w.set(2, ReadStatus(&report, etcd))

	const want = "the unit is down on node2.lab.test since its last reload or restart; "
	if got := w.ask(Request{Node: statetest.ID(1)}).Reason; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want the beginning %q", got, want)
	}
}
