package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"time"

	"rolekey/internal/task"
	"rolekey/internal/testing/lab"
	"rolekey/tests/kit"
)

const (
	verifyCandidates = 3
	// loginPause is how long a node does not repeat a rejected login to the same sshd.
	loginPause = 15 * time.Second
)

// verifyLayouts measures verify with one address for each node, and with 8 nodes that are like
// machines: each has its own network with two addresses, and sshd uses PAM.
func verifyLayouts(ctx context.Context, rounds int) error {
	if os.Geteuid() != 0 {
		show("first verify, 8 nodes, own networks (needs root)", "ms", nil, target{})
	} else if err := inside(ctx, lab.Config{Nodes: 8, CandidatePoolSize: verifyCandidates, Isolation: lab.IsolationNetns}, rounds, "verify"); err != nil {
		return err
	}
	return insideEach("verify", 8, 32)(ctx, rounds)
}

// verifyRun is one run of verify that made all its attempts. Times are in milliseconds.
type verifyRun struct {
	wall, sshd, daemons float64
	logins              int // connections to an sshd, whether it accepts or rejects them
}

// verify measures first runs of verify. Their floor is the processor time that sshd and its children
// need for the logins, divided among all processors.
func (b *bench) verify(ctx context.Context) error {
	if err := b.fullPool(ctx); err != nil {
		return err
	}
	st, err := b.c.State(ctx)
	if err != nil {
		return err
	}
	var runs []verifyRun
	for range b.rounds {
		run, err := b.measureFirstVerify(ctx, st.Nodes)
		if err != nil {
			return err
		}
		runs = append(runs, run)
	}
	if st.Isolation == lab.IsolationNetns {
		showVerifyRuns(fmt.Sprintf("%d nodes, own networks", b.nodes), runs, atMost(450))
	} else {
		showVerifyRuns(fmt.Sprintf("%d nodes, loopback", b.nodes), runs, target{})
	}
	return nil
}

func showVerifyRuns(layout string, runs []verifyRun, most target) {
	var wall, logins, sshd, floor, daemons []float64
	for _, r := range runs {
		wall, logins, daemons = append(wall, r.wall), append(logins, float64(r.logins)), append(daemons, r.daemons)
		sshd, floor = append(sshd, r.sshd), append(floor, r.sshd/float64(runtime.NumCPU()))
	}
	show("first verify, "+layout, "ms", wall, most)
	show("  the very first of this cluster", "ms", []float64{runs[0].wall}, target{})
	show("  logins that sshd handles", "", logins, target{})
	show("  processor time of sshd for them", "ms", sshd, target{})
	show("  floor: that time on all processors", "ms", floor, target{})
	show("  processor time of noded and masterd", "ms", daemons, target{})
}

// errShortened says that a run left attempts out, as it does with a login that was just rejected.
var errShortened = errors.New("verify did not make all its attempts")

// measureFirstVerify measures a run that makes all its attempts. Consecutive runs take other nodes for
// the rejected logins, so it must wait only when these have all had their turn.
func (b *bench) measureFirstVerify(ctx context.Context, nodes []lab.Node) (verifyRun, error) {
	run, err := b.measureVerify(ctx, nodes)
	if !errors.Is(err, errShortened) {
		return run, err
	}
	if err := task.Pause(ctx, loginPause); err != nil {
		return run, err
	}
	return b.measureVerify(ctx, nodes)
}

func (b *bench) measureVerify(ctx context.Context, nodes []lab.Node) (run verifyRun, err error) {
	// On a busy machine, another node may have become master.
	if err := errors.Join(b.settle(ctx), touchSSHConfigs(nodes)); err != nil {
		return run, err
	}
	sshdBefore, sshdErr := readLoginCPU(ctx, nodes)
	before, err := readCPU(ctx, b.c)
	if err = errors.Join(err, sshdErr); err != nil {
		return run, err
	}
	out, took, err := b.output(ctx, "gnt-cluster", "verify")
	if err != nil {
		return run, err
	}
	after, err := readCPU(ctx, b.c)
	sshdAfter, sshdErr := readLoginCPU(ctx, nodes)
	logins, reportErr := countLogins(out, nodes)
	used := after.since(before)
	return verifyRun{ms(took), sshdAfter - sshdBefore, used.noded + used.masterd, logins}, errors.Join(err, sshdErr, reportErr)
}

// touchSSHConfigs makes the nodes run ssh -G again. They keep its answer for ten minutes.
func touchSSHConfigs(nodes []lab.Node) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, os.Chtimes(filepath.Join(n.Root, "etc/ssh/ssh_config"), time.Time{}, time.Now()))
	}
	return err
}

// fullPool waits until the first nodes are the candidates.
func (b *bench) fullPool(ctx context.Context) error {
	all, err := b.c.Nodes(ctx)
	if err != nil {
		return err
	}
	_, err = kit.Until(ctx, patience, func(ctx context.Context) error {
		m, err := b.c.ReadMap(ctx, b.master.Name)
		if err != nil {
			return err
		}
		for _, n := range all[:verifyCandidates] {
			if !m.Has(n.Name) {
				return fmt.Errorf("%s is no candidate yet", n.Name)
			}
		}
		return nil
	})
	return err
}

var (
	rejectedLine  = regexp.MustCompile(`NOTICE: \d+ unauthorized calls? and (\d+) unauthorized logins? were rejected`)
	shortenedLine = regexp.MustCompile(`were rejected in an earlier run|did not arrive|could not test`)
)

// countLogins reads from a report how many logins sshd handled. Each has one rejected key: a candidate
// offers one before its own at each address, and some regular nodes offer nothing else.
func countLogins(report []byte, nodes []lab.Node) (int, error) {
	m := rejectedLine.FindSubmatch(report)
	if m == nil {
		return 0, fmt.Errorf("the report does not count rejected logins: %s", report)
	}
	addresses := 0
	for _, n := range nodes {
		addresses += max(1, len(n.Addresses))
	}
	logins, err := strconv.Atoi(string(m[1]))
	if err != nil || logins <= addresses || shortenedLine.Match(report) {
		return 0, fmt.Errorf("%w: %s", errShortened, report)
	}
	return logins, nil
}
