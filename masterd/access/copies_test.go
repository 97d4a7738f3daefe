package access

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
)

func TestRestartIsNoCopy(t *testing.T) {
	own, other := rpc.Instance{ID: cluster.NewUUID(), AgeMS: 60_000}, rpc.Instance{ID: cluster.NewUUID()}
	for name, c := range map[string]struct {
		answers, calls rpc.Instance
		ago            time.Duration
		want           bool
	}{
		"copy":             {own, other, time.Second, true},
		"the node itself":  {own, own, time.Second, false},
		"before a restart": {own, other, 61 * time.Second, false},
		"after a restart":  {own, other, -time.Second, false},
		"release 0.3.0":    {rpc.Instance{}, other, time.Second, false},
	} {
		n := Node{Ack: rpc.MapAck{Instance: c.answers}, Heard: time.Unix(1e9, 0)}
		if got := n.isCopiedBy(c.calls, n.Heard.Add(-c.ago)); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
