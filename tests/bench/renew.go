package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"

	"rolekey/internal/paths"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// renewals are the parts of a renewal.
var renewals = []struct {
	flag, what string
}{
	{"--new-node-certificates", "renewal of the nodes' certificates"},
	{"--new-cluster-certificate", "renewal of the authority"},
	{"--new-signing-keys", "renewal of the signing keys"},
	{"--new-gossip-key", "renewal of the gossip key"},
	{"--new-ssh-keys", "renewal of the SSH keys"},
}

// callPause is the pause between calls to a node during a renewal.
const callPause = 10 * time.Millisecond

// renew measures the time to replace keys, and calls all nodes during that time. Two renewals of
// the same part are at least a second apart, because a key from the second in which a renewal
// begins counts as new.
func (b *bench) renew(ctx context.Context) error {
	took, failed := make([][]float64, len(renewals)), make([][]float64, len(renewals))
	for range min(b.rounds, 5) {
		for i, r := range renewals {
			calls, stop, err := b.callAll(ctx)
			if err != nil {
				return err
			}
			d, err := b.command(ctx, "gnt-cluster", "renew-crypto", r.flag, "-f")
			stop()
			if err != nil {
				return err
			}
			if calls.done == 0 {
				return errors.New("no call was made meanwhile")
			}
			took[i], failed[i] = append(took[i], ms(d)), append(failed[i], float64(calls.failed))
		}
	}
	for i, r := range renewals {
		show(fmt.Sprintf("%s, %d nodes", r.what, b.nodes), "ms", took[i])
		show("calls that failed meanwhile", "", failed[i])
	}
	return nil
}

// tally counts calls.
type tally struct {
	mu           sync.Mutex
	done, failed int
}

// holder reads the current certificate and key of a candidate.
type holder struct {
	node lab.Node
	mu   sync.Mutex
	with []byte // the candidate's certificate
	held *kit.Loot
}

func (h *holder) loot(ctx context.Context) (*kit.Loot, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, err := os.ReadFile(paths.Layout{Root: h.node.Root}.CandidateCert())
	if err != nil || bytes.Equal(now, h.with) {
		return h.held, err
	}
	if h.held, err = kit.StealWhole(ctx, h.node); err == nil {
		h.with = now
	}
	return h.held, err
}

// call makes a call like the daemons. If the call is refused because the certificate was replaced
// meanwhile, it tries once more.
func (h *holder) call(ctx context.Context, at netip.AddrPort) error {
	for {
		l, err := h.loot(ctx)
		if err != nil {
			return err
		}
		a, err := l.Caller(l.Candidate).Call(ctx, at, "GET", "/v1/map?from=1.1000000", nil, nil)
		if err == nil && !a.OK() {
			err = fmt.Errorf("refused with %d", a.Status)
		}
		if now, e := h.loot(ctx); err == nil || e != nil || now == l {
			return err
		}
	}
}

// callAll calls all nodes from a candidate until it is stopped, each time on a new connection.
func (b *bench) callAll(ctx context.Context) (*tally, func(), error) {
	nodes, err := b.c.Nodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	from := &holder{node: nodes[1]}
	if _, err := from.loot(ctx); err != nil {
		return nil, nil, err
	}
	t, over := &tally{}, make(chan struct{})
	var all sync.WaitGroup
	for _, n := range nodes {
		at := b.c.Noded(n)
		all.Go(func() {
			tick := time.NewTicker(callPause)
			defer tick.Stop()
			for {
				select {
				case <-tick.C:
				case <-over:
					return
				}
				err := from.call(ctx, at)
				t.mu.Lock()
				t.done++
				if err != nil {
					t.failed++
				}
				t.mu.Unlock()
			}
		})
	}
	return t, func() { close(over); all.Wait() }, nil
}
