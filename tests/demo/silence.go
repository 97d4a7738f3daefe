package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

func (t *teller) silence(ctx context.Context) {
	if t.claim("node5, cut off, refuses even candidates once its lease is over", func() (string, error) { return t.cutOff(ctx) }) {
		t.claim("the cut healed, it serves again automatically", func() (string, error) {
			if err := t.c.Heal(ctx); err != nil {
				return "", err
			}
			took, err := t.node5Serves(ctx)
			return ms(took) + " after healing", err
		})
	}
	t.claim("all machines off longer than the lease, then on: all serve again", func() (string, error) {
		return t.blackout(ctx)
	})
}

// insider calls node5 from node5's own address, so the partition does not stop the call. It
// uses the certificate of a real candidate.
func (t *teller) insider(ctx context.Context) (kit.Caller, lab.Node, error) {
	n, err := t.node(ctx, "node5")
	if err != nil {
		return kit.Caller{}, n, err
	}
	l, err := t.rob(ctx, "node4", "node4")
	if err != nil {
		return kit.Caller{}, n, err
	}
	c := t.loot["node5"].Caller(l.Candidate)
	return c, n, t.served(ctx, c, n)
}

func (t *teller) cutOff(ctx context.Context) (string, error) {
	c, n, err := t.insider(ctx)
	if err != nil {
		return "", err
	}
	if err := t.c.Partition(ctx, "node5"); err != nil {
		if errors.Is(err, lab.ErrNoNamespaces) {
			t.noPartitions = true
			return "", skipf("no network namespaces here, so no cuts")
		}
		return "", err
	}
	// On a busy machine the first refusal is seen late, so the last call that was served counts.
	cut, served := time.Now(), time.Duration(0)
	took, err := kit.Until(ctx, patience, func(ctx context.Context) error {
		began := time.Since(cut)
		a, err := c.Call(ctx, t.c.Noded(n), http.MethodGet, "/v1/state", nil, nil)
		if err == nil && a.OK() {
			served = began
		}
		return kit.Refused(a, err, "map_stale")
	})
	if err == nil && served > lease+time.Second {
		err = fmt.Errorf("a call that began %s after the cut was served", ms(served))
	}
	return fmt.Sprintf("503 map_stale %s after the cut, lease %s", ms(took), ms(lease)), err
}

func (t *teller) node5Serves(ctx context.Context) (time.Duration, error) {
	n, err := t.node(ctx, "node5")
	if err != nil {
		return 0, err
	}
	l := t.loot["node4"]
	return kit.Until(ctx, patience, func(ctx context.Context) error {
		return t.served(ctx, t.loot["node5"].Caller(l.Candidate), n)
	})
}

// blackout stops all nodes, waits, and starts them again.
func (t *teller) blackout(ctx context.Context) (string, error) {
	all, err := t.c.Nodes(ctx)
	if err != nil {
		return "", err
	}
	if err := each(all, func(n lab.Node) error { return t.c.Stop(ctx, n.Name) }); err != nil {
		return "", err
	}
	off := time.Now()
	// why-sleep: the test needs the lease to expire.
	time.Sleep(lease + 500*time.Millisecond)
	start := time.Now()
	if err := each(all, func(n lab.Node) error { return t.c.Start(ctx, n.Name) }); err != nil {
		return "", err
	}
	l := t.loot["node4"]
	for _, n := range all {
		_, err := kit.Until(ctx, patience, func(ctx context.Context) error { return t.served(ctx, l.Caller(l.Candidate), n) })
		if err != nil {
			return "", fmt.Errorf("%s: %w", n.Short(), err)
		}
	}
	took := time.Since(start)
	if err := t.settle(ctx); err != nil {
		return "", err
	}
	return fmt.Sprintf("off for %s; all %d serve %s after the start", ms(start.Sub(off)), len(all), ms(took)), nil
}

// each calls a function for all nodes at the same time.
func each(nodes []lab.Node, do func(lab.Node) error) error {
	var g errgroup.Group
	for _, n := range nodes {
		g.Go(func() error { return do(n) })
	}
	return g.Wait()
}

func (t *teller) sleeper(ctx context.Context) {
	l, err := t.rob(ctx, "node4", "node4")
	if err != nil {
		t.claim("node4 is robbed once more", func() (string, error) { return "", err })
		return
	}
	asleep := t.claim("node4 is demoted while node5 is off: exit 3 says what is open", func() (string, error) {
		return t.demoteWithout(ctx)
	})
	if !asleep {
		return
	}
	t.claim("node5, started again, never accepts node4's certificate", func() (string, error) {
		return t.wakeUp(ctx, l)
	})
}

func (t *teller) demoteWithout(ctx context.Context) (string, error) {
	if err := t.c.Stop(ctx, "node5"); err != nil {
		return "", err
	}
	r, err := t.c.Must(ctx, 3, t.master, "gnt-node", "modify", "-C", "no", "node4")
	if err != nil {
		return "", err
	}
	for line := range strings.SplitSeq(r.Stderr, "\n") {
		if strings.Contains(line, "node5") && strings.Contains(line, "RPC") && (!t.hasSSH() || strings.Contains(line, "SSH")) {
			return fmt.Sprintf("exit 3 in %s: %q", ms(r.Took), strings.TrimSpace(line)), nil
		}
	}
	return "", fmt.Errorf("standard error does not name node5 with its two bounds: %q", r.Stderr)
}

// wakeUp starts node5. From before the start until some time after node5 has the newest map, it
// makes calls with the certificate of the demoted node.
func (t *teller) wakeUp(ctx context.Context, l *kit.Loot) (string, error) {
	n, err := t.node(ctx, "node5")
	if err != nil {
		return "", err
	}
	watch := t.assail(ctx, l, n)
	start := time.Now()
	if err := t.c.Start(ctx, "node5"); err != nil {
		watch.end()
		return "", err
	}
	err = t.settle(ctx)
	took := time.Since(start)
	if err == nil {
		watch.awaitRefusal(ctx)
	}
	tried, served, codes := watch.end()
	switch {
	case err != nil:
		return "", err
	case served > 0:
		return "", fmt.Errorf("%d of %d calls were served", served, tried)
	case codes["not_in_map"] == 0:
		return "", fmt.Errorf("%d calls, and none was refused for the map: %v", tried, codes)
	}
	return fmt.Sprintf("%d calls from its start on, none served; caught up in %s", tried, ms(took)), nil
}

// assault calls one node again and again.
type assault struct {
	cancel  context.CancelFunc
	done    chan struct{}
	refused chan struct{} // closed when the node has refused a call for its map
	served  int
	codes   map[string]int
	tried   int
}

func (t *teller) assail(ctx context.Context, l *kit.Loot, n lab.Node) *assault {
	a := &assault{done: make(chan struct{}), refused: make(chan struct{}), codes: map[string]int{}}
	ctx, a.cancel = context.WithCancel(ctx)
	go func() {
		defer close(a.done)
		for ctx.Err() == nil {
			ans, err := l.Caller(l.Candidate).Call(ctx, t.c.Noded(n), http.MethodGet, "/v1/state", nil, nil)
			switch {
			case err != nil:
				// why-sleep: the node does not listen yet, and only later calls matter.
				time.Sleep(5 * time.Millisecond)
				continue
			case ans.OK():
				a.served++
			}
			if a.codes[ans.Code]++; ans.Code == "not_in_map" && a.codes[ans.Code] == 1 {
				close(a.refused)
			}
			a.tried++
			// why-sleep: the starting node needs the processor.
			time.Sleep(2 * time.Millisecond)
		}
	}()
	return a
}

// awaitRefusal waits for the first call that meets the newest map. The master may learn sooner
// that the node has it.
func (a *assault) awaitRefusal(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-a.refused:
	case <-ctx.Done():
	}
}

func (a *assault) end() (tried, served int, codes map[string]int) {
	a.cancel()
	<-a.done
	return a.tried, a.served, a.codes
}

func (t *teller) inspection(ctx context.Context) {
	t.claim("only the revoked certificate remains, until it expires", func() (string, error) { return t.dismissCertificate(ctx) })
	t.claim("gnt-cluster verify finds nothing wrong", func() (string, error) {
		if err := t.c.AwaitIdle(ctx, patience); err != nil {
			return "", err
		}
		r, err := t.c.Must(ctx, 0, t.master, "gnt-cluster", "verify")
		if err != nil {
			return "", err
		}
		for line := range strings.SplitSeq(r.Stdout, "\n") {
			if strings.Contains(line, "ERROR") || strings.Contains(line, "WARNING") {
				return "", errors.New(strings.TrimSpace(line))
			}
		}
		return "exit 0 in " + ms(r.Took), nil
	})
}

// dismissCertificate checks that the list of remaining access has only the certificate that node5
// has lost. It dismisses the entry, because the service of the demo reads the revocation list.
func (t *teller) dismissCertificate(ctx context.Context) (string, error) {
	r, err := t.c.Must(ctx, 0, t.master, "gnt-cluster", "remaining", "--json")
	if err != nil {
		return "", err
	}
	var list wire.Remaining
	if err := json.Unmarshal([]byte(r.Stdout), &list); err != nil {
		return "", err
	}
	if len(list.Remaining) != 1 || list.Remaining[0].Reason != remaining.OnlyExpires {
		return "", fmt.Errorf("the list is %v", list.Remaining)
	}
	_, err = t.c.Must(ctx, 0, t.master, "gnt-cluster", "remaining", "dismiss", list.Remaining[0].ID)
	return "listed, and dismissed by root", err
}
