package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// patience is the time limit for every wait.
const patience = 30 * time.Second

// bench measures one cluster.
type bench struct {
	c      *kit.Cluster
	rounds int
	nodes  int // folder of the cluster
	bin    string
	master lab.Node
}

func newBench(ctx context.Context, dir string, rounds int) (*bench, error) {
	c, err := kit.Open(ctx, dir)
	if err != nil {
		return nil, err
	}
	st, err := c.State(ctx)
	if err != nil {
		return nil, err
	}
	b := &bench{c: c, rounds: rounds, nodes: len(st.Nodes), bin: st.Bin}
	return b, b.settle(ctx)
}

// settle waits until all nodes have the same fresh map, and records the master.
func (b *bench) settle(ctx context.Context) error {
	name, _, err := b.c.AwaitMaster(ctx, patience, "")
	if err != nil {
		return err
	}
	if b.master, err = b.c.Node(ctx, name); err != nil {
		return err
	}
	_, err = kit.Until(ctx, patience, func(ctx context.Context) error {
		m, err := b.c.ReadMap(ctx, name)
		if err != nil {
			return err
		}
		for _, n := range m.Nodes {
			if n.Hash != m.Hash || !n.Fresh {
				return fmt.Errorf("%s does not hold the newest map", n.Name)
			}
		}
		return nil
	})
	return err
}

// command runs a program on the master and returns its wall time.
func (b *bench) command(ctx context.Context, args ...string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(b.bin, args[0]), args[1:]...)
	cmd.Env = append(os.Environ(), "ROLEKEY_ROOT="+b.master.Root)
	start := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return time.Since(start), nil
}

// roles promotes and demotes node4.
func (b *bench) roles(ctx context.Context) error {
	var promote, demote, refusedCommand []float64
	for range b.rounds {
		if err := wait(ctx, rest); err != nil {
			return err
		}
		took, err := b.command(ctx, "gnt-node", "modify", "-C", "yes", "node4")
		if err != nil {
			return err
		}
		promote = append(promote, ms(took))
		start, end, err := b.watched(ctx, func() (time.Duration, error) {
			return b.command(ctx, "gnt-node", "modify", "-C", "no", "node4")
		}, &demote)
		if err != nil {
			return err
		}
		refusedCommand = append(refusedCommand, ms(end.Sub(start)))
	}
	show("gnt-node modify -C yes: wall time of the command", "ms", promote)
	show("gnt-node modify -C no: wall time of the command", "ms", demote)
	show("last of 4 nodes refuses, after the command's start", "ms", refusedCommand)
	return nil
}

// watched demotes node4 while it is connected to all other nodes with its certificate. It returns the
// time of the demotion's start, and the time when the last node refused.
func (b *bench) watched(ctx context.Context, demote func() (time.Duration, error), times *[]float64) (start, end time.Time, err error) {
	node4, err := b.c.Node(ctx, "node4")
	if err != nil {
		return start, end, err
	}
	siege, err := b.watchRefusals(ctx, node4)
	if err != nil {
		return start, end, err
	}
	start = time.Now()
	took, err := demote()
	falls, lerr := siege.Lift(patience)
	if err = errors.Join(err, lerr); err != nil {
		return start, end, err
	}
	*times = append(*times, ms(took))
	return start, kit.Last(falls), nil
}

// coldStart kills noded of a normal node and starts it again.
func (b *bench) coldStart(ctx context.Context) error {
	var took []float64
	for range b.rounds {
		n, err := b.c.Node(ctx, "node5")
		if err != nil {
			return err
		}
		if err := b.c.Kill(ctx, "node5", lab.Noded); err != nil {
			return err
		}
		d, err := b.start(ctx, n)
		if err != nil {
			return err
		}
		took = append(took, ms(d))
	}
	show("noded, from its start to the first call served", "ms", took)
	return b.settle(ctx)
}

// start starts a node, and returns when the node has answered a call.
func (b *bench) start(ctx context.Context, n lab.Node) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	started := make(chan error, 1)
	begin := time.Now()
	go func() { started <- b.c.Start(ctx, n.Name) }()
	caller := kit.Caller{From: netip.MustParseAddr(b.master.Address)}
	for {
		a, err := caller.Call(ctx, b.c.Noded(n), http.MethodGet, "/v1/health", nil, nil)
		if err == nil && a.OK() {
			return time.Since(begin), <-started
		}
		if ctx.Err() != nil {
			return 0, fmt.Errorf("%s does not serve: %w", n.Name, errors.Join(err, <-started))
		}
		// why-sleep: this is the resolution of the figure, and noded needs the processor.
		time.Sleep(time.Millisecond)
	}
}
