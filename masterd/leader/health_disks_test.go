package leader

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// stalledDisk is a candidate with a write that waits until the given time.
type stalledDisk struct {
	nobody
	until time.Time
}

func (d stalledDisk) FindDiskFault(context.Context, cluster.NodeID) (string, error) {
	if time.Now().Before(d.until) {
		return "a write waits", nil
	}
	return "", nil
}

func TestOneSlowWriteIsNoDiskFault(t *testing.T) {
	for stall, want := range map[time.Duration]string{0: "", 3 * time.Second: "", time.Hour: "a write waits"} {
		synctest.Test(t, func(t *testing.T) {
			l := &Leader{cfg: Config{Nodes: stalledDisk{until: time.Now().Add(stall)}}}
			if got, err := l.askAboutDisk(t.Context(), &state.Node{}); got != want || err != nil {
				t.Errorf("a stall of %s: got %q, %v; want %q", stall, got, err, want)
			}
		})
	}
}
