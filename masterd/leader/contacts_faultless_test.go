package leader

import (
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestFaultlessContact(t *testing.T) {
	unfinished := fault.Fault{Code: fault.Unfinished}
	superseded := cluster.Errorf(cluster.CodeMapOlder, "the beacon is for an older map")
	for name, tc := range map[string]struct {
		ack  *rpc.MapAck
		err  error
		want bool
	}{
		"not asked yet":         {nil, nil, true},
		"enforces":              {&rpc.MapAck{Enforced: true}, nil, true},
		"is applying":           {&rpc.MapAck{Faults: fault.List{unfinished}}, nil, true},
		"an overtaken beacon":   {&rpc.MapAck{Enforced: true}, superseded, true},
		"never accepted a map":  {nil, superseded, false},
		"stopped answering":     {&rpc.MapAck{Enforced: true}, errors.New("timeout"), false},
		"does not enforce":      {&rpc.MapAck{}, nil, false},
		"applying with a fault": {&rpc.MapAck{Faults: fault.List{unfinished, {Code: fault.NotApplied}}}, nil, false},
	} {
		table, id := newContactTable(), statetest.ID(1)
		if tc.ack != nil {
			table.noteAnswer(id, *tc.ack, statetest.Epoch, 0)
		}
		if tc.err != nil {
			table.noteFailure(id, tc.err, statetest.Epoch)
		}
		if got := table.getContact(id).isFaultless(); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestApplyingIsDatedByItsFirstAnswer(t *testing.T) {
	table, id := newContactTable(), statetest.ID(1)
	applying := rpc.MapAck{Missing: []cluster.Digest{{}}}
	first := statetest.Epoch

	table.noteAnswer(id, applying, first, 0)
	table.noteAnswer(id, applying, first.Add(time.Minute), 0)
	if got := table.getContact(id).applyingSince; !got.Equal(first) {
		t.Errorf("got %v, want %v", got, first)
	}

	table.noteAnswer(id, rpc.MapAck{Enforced: true}, first.Add(time.Hour), 0)
	if got := table.getContact(id).applyingSince; !got.IsZero() {
		t.Errorf("the node has finished, but is applying since %v", got)
	}
}
