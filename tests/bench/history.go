package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/internal/paths"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/seal"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// historyWarmUp is the number of rounds that are not measured, because the heap still reflects masterd's start.
const historyWarmUp = 4

// historyMemory holds the private memory of masterd after each role change, in MiB.
type historyMemory struct{ master, voter []float64 }

// compareFullHistory measures masterd's memory under a stream of role changes, in a cluster whose lists
// of ended jobs and revoked node keys are full. It does so with the last release, and then with this code.
func compareFullHistory(ctx context.Context, rounds int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	old, err := measureFullHistory(ctx, bin, rounds)
	if err != nil {
		return fmt.Errorf("%s: %w", last, err)
	}
	present, err := measureFullHistory(ctx, "", rounds)
	if err != nil {
		return err
	}

	const figure = "master's private memory, role changes, full history: "
	show(figure+last, "MiB", old.master)
	slices.Sort(old.master)
	showWithTarget(figure+"this code", "MiB", present.master, target(releaseShare*median(old.master)))
	show("the same of another voter: "+last, "MiB", old.voter)
	show("the same of another voter: this code", "MiB", present.voter)
	return nil
}

// measureFullHistory runs a cluster of five nodes with the programs in bin. An empty bin stands for this
// code. The cluster starts with one candidate, because only the state of a single voter can be edited.
func measureFullHistory(ctx context.Context, bin string, rounds int) (m historyMemory, err error) {
	up, err := lab.Up(ctx, lab.Config{Nodes: 5, CandidatePoolSize: 1, Bin: bin})
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, up.Down(context.WithoutCancel(ctx))) }()

	b, err := newBench(ctx, up.Dir(), rounds)
	if err != nil {
		return m, err
	}
	if err := b.installFullHistory(ctx); err != nil {
		return m, fmt.Errorf("fill the history: %w", err)
	}
	return b.streamRoleChanges(ctx)
}

// installFullHistory fills the history on the master's disk, and then adds two voters.
func (b *bench) installFullHistory(ctx context.Context) error {
	// These two jobs are the models for all others.
	if err := errors.Join(b.setCandidate(ctx, "node4", true), b.setCandidate(ctx, "node4", false)); err != nil {
		return err
	}
	loot, err := kit.Steal(b.master)
	if err != nil {
		return err
	}

	if err := b.c.Stop(ctx, b.master.Name); err != nil {
		return err
	}
	owner := seal.Context{Cluster: loot.Cluster, Node: loot.ID, Incarnation: loot.Incarnation}
	if err := kit.EditState(paths.Layout{Root: b.master.Root}, owner, fillHistory); err != nil {
		return err
	}
	if err := b.c.Start(ctx, b.master.Name); err != nil {
		return err
	}
	if err := b.settle(ctx); err != nil {
		return err
	}

	return errors.Join(b.promoteWithSnapshot(ctx, "node2"), b.promoteWithSnapshot(ctx, "node3"))
}

// fillHistory returns st with full lists of revoked node keys and of ended jobs. The keys come from
// commands that promote and demote a regular node. The jobs are copies of the two newest jobs in st.
func fillHistory(st *state.State) (_ *state.State, err error) {
	defer func() {
		if p := recover(); p != nil { // a command was refused
			err = fmt.Errorf("%v", p)
		}
	}()

	l := &statetest.Lab{TB: refused{}, S: st, Term: st.MasterTerm}
	nodes := st.SortedNodes()
	for i := 0; len(l.S.Revocations.Keys) < state.MaxNodeKeys; i++ {
		node, keys := nodes[len(nodes)-1-i%2].UUID, statetest.Keys(2, i)
		for _, change := range []state.NodeChange{
			{Node: node, Flags: &state.FlagPatch{MasterCandidate: new(true)}, Keys: &keys},
			{Node: node, Flags: &state.FlagPatch{MasterCandidate: new(false)}},
		} {
			l.Now, l.Log = candmap.Stamp(time.Now().Add(-time.Second)), nil // the Lab adds a second
			l.Do(state.KindNodeChange, change)
		}
	}

	full := *l.S
	full.Jobs = maps.Clone(full.Jobs)
	for ; len(full.Jobs) < state.MaxEndedJobs; full.NextJob++ {
		job := *full.Jobs[full.NextJob-2]
		job.ID, job.RequestID = full.NextJob, fmt.Sprintf("%032x", full.NextJob)
		full.Jobs[job.ID] = &job
	}
	return &full, nil
}

// streamRoleChanges promotes and demotes node4 and node5 in turns, without a pause.
func (b *bench) streamRoleChanges(ctx context.Context) (m historyMemory, err error) {
	voter, err := b.c.Node(ctx, "node2")
	if err != nil {
		return m, err
	}
	record := func() error {
		onMaster, masterErr := readOwnMemory(b.master.PIDs.Masterd)
		onVoter, voterErr := readOwnMemory(voter.PIDs.Masterd)
		m.master, m.voter = append(m.master, onMaster), append(m.voter, onVoter)
		return errors.Join(masterErr, voterErr)
	}

	for round := range historyWarmUp + b.rounds {
		if round == historyWarmUp {
			m = historyMemory{}
		}
		node := fmt.Sprint("node", 4+round%2)
		if err := errors.Join(b.promoteWithSnapshot(ctx, node), record()); err != nil {
			return m, err
		}
		if err := errors.Join(b.setCandidate(ctx, node, false), record()); err != nil {
			return m, err
		}
	}

	if master, err := b.c.Master(ctx); err != nil || master != b.master.Name {
		return m, errors.Join(errors.New("the master changed during the measurement"), err)
	}
	return m, nil
}

// promoteWithSnapshot promotes a node, and waits until the node has stored the master's snapshot. Without
// the wait, the next demotion would often prevent the transfer.
func (b *bench) promoteWithSnapshot(ctx context.Context, name string) error {
	n, err := b.c.Node(ctx, name)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := b.setCandidate(ctx, name, true); err != nil {
		return err
	}

	_, err = kit.Until(ctx, patience, func(context.Context) error {
		files, _ := filepath.Glob(filepath.Join(paths.Layout{Root: n.Root}.SnapshotDir(), "*.snap")) // the pattern is valid
		for _, file := range files {
			if info, err := os.Stat(file); err == nil && info.Size() > 1<<20 && info.ModTime().After(began) {
				return nil
			}
		}
		return fmt.Errorf("%s has no snapshot with the history", name)
	})
	return err
}

// setCandidate promotes or demotes a node, and waits for the end of the job.
func (b *bench) setCandidate(ctx context.Context, node string, isCandidate bool) error {
	r := kit.NewRAPI(b.master)
	defer r.Close()

	job, err := r.Modify(ctx, node, map[string]bool{"master_candidate": isCandidate})
	if err == nil {
		err = r.Wait(ctx, job)
	}
	if err != nil {
		return fmt.Errorf("master_candidate=%t on %s: %w", isCandidate, node, err)
	}
	return nil
}
