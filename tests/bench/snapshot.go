package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"rolekey/internal/grants"
	"rolekey/internal/paths"
	"rolekey/masterd/state"
	"rolekey/seal"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// The targets of the part "snapshot".
const (
	maxPeakPerByte = 4   // a new candidate's peak memory, divided by the size of the snapshot
	maxDemoted     = 12  // MiB, at the latest demotedWait after the demotion
	noSnapshot     = 0.5 // the count of snapshots is a whole number, and a target cannot be zero

	demotedWait = 5 * time.Minute
)

// snapshotRun holds the figures of one cluster of three nodes. node1 is the master, node2 is promoted
// and demoted, and node3's masterd is killed while it receives its snapshot. Sizes are in MiB.
type snapshotRun struct {
	fleet
	size                         float64
	senderAtRest, receiverAtRest float64
	senderPeak, receiverPeak     float64
	reads                        float64 // snapshots that the master reads in a minute for node3
	demotedAt                    time.Time
}

// measureSnapshots measures the last release and this code at the same time, each with the largest
// amount of secrets.
func measureSnapshots(ctx context.Context, _ int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}

	old, present := &snapshotRun{fleet: fleet{name: last}}, &snapshotRun{fleet: fleet{name: "this code"}}
	return old.keepCluster(ctx, bin, func() error {
		return present.keepCluster(ctx, "", func() error {
			g, both := errgroup.WithContext(ctx)
			for _, r := range []*snapshotRun{old, present} {
				g.Go(func() error { return r.measureTransfers(both) })
			}
			if err := g.Wait(); err != nil {
				return err
			}

			showTransfers(old, present)
			return showDemoted(ctx, old, present)
		})
	})
}

// keepCluster runs the cluster during measure. An empty bin stands for this code.
func (r *snapshotRun) keepCluster(ctx context.Context, bin string, measure func() error) (err error) {
	up, err := lab.Up(ctx, lab.Config{Nodes: 3, CandidatePoolSize: 1, Isolation: lab.IsolationNetns, Bin: bin})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, up.Down(context.WithoutCancel(ctx))) }()

	if r.bench, err = newBench(ctx, up.Dir(), 0); err != nil {
		return err
	}
	return measure()
}

func (r *snapshotRun) measureTransfers(ctx context.Context) error {
	for _, step := range []func(context.Context) error{r.storeSecrets, r.takeSnapshot, r.measurePromotion, r.countReads} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return nil
}

func (r *snapshotRun) storeSecrets(ctx context.Context) error {
	value := make([]byte, grants.MaxValue)
	for i := range grants.MaxValues / grants.MaxValue {
		rand.Read(value)
		run, err := r.c.Feed(ctx, r.master.Name, string(value), "gnt-cluster", "secret", "set", "--exact", fmt.Sprint("s", i))
		if err != nil || run.Code != 0 {
			return errors.Join(fmt.Errorf("store secret %d: %v", i, run), err)
		}
	}
	return nil
}

// takeSnapshot writes a snapshot while the master is stopped, because raft would wait for minutes.
func (r *snapshotRun) takeSnapshot(ctx context.Context) error {
	identity, err := kit.Steal(r.master)
	if err := errors.Join(err, r.c.Stop(ctx, r.master.Name)); err != nil {
		return err
	}

	of := seal.Context{Cluster: identity.Cluster, Node: identity.ID, Incarnation: identity.Incarnation}
	err = kit.EditState(paths.Layout{Root: r.master.Root}, of, func(s *state.State) (*state.State, error) {
		b, err := state.EncodeSnapshot(s)
		r.size = float64(len(b)) / (1 << 20)
		return s, err
	})
	if err := errors.Join(err, chownSnapshots(r.master), r.c.Start(ctx, r.master.Name)); err != nil {
		return err
	}

	if err := errors.Join(r.settle(ctx), wait(ctx, idle)); err != nil {
		return err
	}
	r.members, err = r.c.Nodes(ctx)
	return err
}

// chownSnapshots gives a node's snapshots to the owner of their directory, so that masterd can read them.
func chownSnapshots(n lab.Node) error {
	var dir unix.Stat_t
	err := unix.Stat(paths.Layout{Root: n.Root}.SnapshotDir(), &dir)
	for _, name := range listSnapshots(n) {
		err = errors.Join(err, os.Chown(name, int(dir.Uid), int(dir.Gid)))
	}
	return err
}

// measurePromotion promotes node2, and then demotes it.
func (r *snapshotRun) measurePromotion(ctx context.Context) (err error) {
	sender, receiver := r.members[0].PIDs.Masterd, r.members[1].PIDs.Masterd
	if r.senderAtRest, err = readOwnMemory(sender); err != nil {
		return err
	}
	readSenderPeak, err1 := watchOwnPeak(sender)
	readReceiverPeak, err2 := watchOwnPeak(receiver)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}

	if _, err := r.command(ctx, "gnt-node", "modify", "-C", "yes", "node2"); err != nil {
		return err
	}
	_, err = kit.Until(ctx, patience, func(context.Context) error {
		if len(listSnapshots(r.members[1])) == 0 {
			return errors.New("node2 has no snapshot")
		}
		return nil
	})
	if err := errors.Join(err, wait(ctx, idle)); err != nil {
		return err
	}

	r.senderPeak, err1 = readSenderPeak()
	r.receiverPeak, err2 = readReceiverPeak()
	r.receiverAtRest, err = readOwnMemory(receiver)
	if err := errors.Join(err, err1, err2); err != nil {
		return err
	}

	_, err = r.command(ctx, "gnt-node", "modify", "-C", "no", "node2")
	r.demotedAt = time.Now()
	return err
}

// watchOwnPeak returns a function that gives the peak private memory of a process from this call on, in
// MiB. The figure is an upper bound, because it includes the pages of files that are mapped later.
func watchOwnPeak(pid int) (func() (float64, error), error) {
	status := fmt.Sprintf("/proc/%d/status", pid)
	files, err := readNumber(status, "RssFile")
	read := func() (float64, error) {
		peak, err := readNumber(status, "VmHWM")
		return (peak - files) / 1024, err
	}
	return read, errors.Join(err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0))
}

func listSnapshots(n lab.Node) []string {
	names, _ := filepath.Glob(filepath.Join(paths.Layout{Root: n.Root}.SnapshotDir(), "[0-9]*.snap")) // the pattern is valid
	return names
}

// countReads promotes node3, and kills its masterd as soon as the snapshot arrives. It then derives the
// number of snapshots from the bytes that the master reads in a minute.
func (r *snapshotRun) countReads(ctx context.Context) error {
	const arrived = 16 // MiB of private memory; several times what a regular node's masterd has

	promoting, cancel := context.WithCancel(ctx)
	var g errgroup.Group
	g.Go(func() error {
		_, err := r.command(promoting, "gnt-node", "modify", "-C", "yes", "node3")
		return err
	})
	defer func() {
		cancel()
		_ = g.Wait() // the promotion is meant to fail
	}()

	node := r.members[2]
	for began := time.Now(); ; {
		mib, err := readOwnMemory(node.PIDs.Masterd)
		if err != nil || time.Since(began) > patience {
			return errors.Join(errors.New("node3 receives no snapshot"), err)
		}
		if mib > arrived {
			break
		}
		// why-sleep: the kernel has no event for the growth of a process.
		time.Sleep(time.Millisecond)
	}
	if err := r.c.Kill(ctx, node.Name, lab.Masterd); err != nil {
		return err
	}
	if len(listSnapshots(node)) > 0 {
		return errors.New("node3 has stored its snapshot before it was killed")
	}

	counters := fmt.Sprintf("/proc/%d/io", r.members[0].PIDs.Masterd)
	before, err1 := readNumber(counters, "rchar")
	err2 := wait(ctx, time.Minute)
	after, err3 := readNumber(counters, "rchar")
	r.reads = math.Round((after - before) / (1 << 20) / r.size)
	return errors.Join(err1, err2, err3)
}

func showTransfers(old, present *snapshotRun) {
	showBoth := func(figure, unit string, t target, value func(*snapshotRun) float64) {
		show(figure+": "+old.name, unit, []float64{value(old)})
		showWithTarget(figure+": "+present.name, unit, []float64{value(present)}, t)
	}

	showBoth("size of the snapshot", "MiB", noTarget, func(r *snapshotRun) float64 { return r.size })
	showBoth("master's memory, 5 s after its start", "MiB", noTarget, func(r *snapshotRun) float64 { return r.senderAtRest })
	showBoth("new candidate's memory, 5 s after its promotion", "MiB", noTarget, func(r *snapshotRun) float64 { return r.receiverAtRest })
	showBoth("new candidate's peak memory / snapshot", "times", maxPeakPerByte, func(r *snapshotRun) float64 { return r.receiverPeak / r.size })
	showBoth("master's peak memory while it sends", "MiB", target(old.senderPeak*releaseShare), func(r *snapshotRun) float64 { return r.senderPeak })
	showBoth("snapshots read in a minute for a dead candidate", "", noSnapshot, func(r *snapshotRun) float64 { return r.reads })
}

// showDemoted prints the memory of node2's masterd. It stops waiting as soon as this code meets the target.
func showDemoted(ctx context.Context, old, present *snapshotRun) error {
	for {
		theirs, err1 := readOwnMemory(old.members[1].PIDs.Masterd)
		ours, err2 := readOwnMemory(present.members[1].PIDs.Masterd)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}

		if ours <= maxDemoted || time.Since(present.demotedAt) >= demotedWait {
			const figure = "masterd %.0f s after demotion (wait ends at the target): %s"
			show(fmt.Sprintf(figure, time.Since(old.demotedAt).Seconds(), old.name), "MiB", []float64{theirs})
			showWithTarget(fmt.Sprintf(figure, time.Since(present.demotedAt).Seconds(), present.name), "MiB", []float64{ours}, maxDemoted)
			return nil
		}
		if err := wait(ctx, time.Second); err != nil {
			return err
		}
	}
}
