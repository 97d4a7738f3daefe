package leader

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
)

// diskRound is the interval at which the master asks the other candidates about their disks. An idle
// cluster appends nothing to raft's log, so raft itself would notice a fault only at the next change. The
// beacons would not do either, because their interval grows with the lease.
const diskRound = 10 * time.Second

// faultyDiskRound replaces diskRound while a candidate reports a fault, so that the error ends soon after
// the repair.
const faultyDiskRound = time.Second

// diskPatience is how long a new fault must last before it counts. A candidate also reports a write that
// has been waiting for two seconds, which happens now and then on a healthy machine under load.
const diskPatience = 5 * time.Second

// diskFaults holds the latest answer of each other candidate about its disk; an empty text means no fault.
type diskFaults struct {
	byNode atomic.Pointer[map[cluster.NodeID]string]
}

func (d *diskFaults) getFault(n *state.Node) string {
	if faults := d.byNode.Load(); faults != nil {
		return (*faults)[n.UUID]
	}
	return ""
}

// watchDisks keeps l.disks up to date until ctx is done.
func (l *Leader) watchDisks(ctx context.Context) error {
	for {
		round := diskRound
		if l.askAboutDisks(ctx) {
			round = faultyDiskRound
		}
		if err := task.Pause(ctx, task.Align(round), nil); err != nil {
			return err
		}
	}
}

// askAboutDisks replaces l.disks with the answers of the candidates whose masterd answers raft. If one of
// them does not answer this call, its last answer stays. It reports whether any disk has a fault.
func (l *Leader) askAboutDisks(ctx context.Context) (hasFault bool) {
	others := slices.DeleteFunc(slices.Clone(l.cfg.Raft.State().Candidates()), func(n *state.Node) bool {
		return n.UUID == l.cfg.Self || !l.cfg.Raft.IsAnswering(l.findServerID(n.UUID))
	})

	faults := map[cluster.NodeID]string{}
	for _, r := range task.Collect(others, task.Unlimited, func(n *state.Node) (string, error) { return l.askAboutDisk(ctx, n) }) {
		faults[r.Item.UUID] = sanitizeText(r.Value)
		if r.Err != nil {
			faults[r.Item.UUID] = l.disks.getFault(r.Item)
		}
		hasFault = hasFault || faults[r.Item.UUID] != ""
	}
	l.disks.byNode.Store(&faults)
	return hasFault
}

// askAboutDisk returns the fault of a candidate's disk, or "" if it has none that lasts.
func (l *Leader) askAboutDisk(ctx context.Context, n *state.Node) (string, error) {
	fault, err := l.cfg.Nodes.FindDiskFault(ctx, n.UUID)
	if err != nil || fault == "" || l.disks.getFault(n) != "" {
		return fault, err
	}

	if err := task.Pause(ctx, diskPatience, nil); err != nil {
		return "", err
	}
	return l.cfg.Nodes.FindDiskFault(ctx, n.UUID)
}
