package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"rolekey/tests/harness/lab"
)

// sessions measures how long SSH sessions continue after the role that allowed them has ended. It
// promotes the last node, opens a session from there to each other node, and demotes the node.
func (b *bench) sessions(ctx context.Context) error {
	node := "node" + strconv.Itoa(b.nodes)
	var fromStart, fromEnd []float64
	for range b.rounds {
		if _, err := b.command(ctx, "gnt-node", "modify", "-C", "yes", node); err != nil {
			return err
		}
		others, err := b.c.Others(ctx, node)
		if err != nil {
			return err
		}
		ends := make(chan sessionEnd, len(others))
		for _, to := range others {
			if err := b.openSession(ctx, node, to.Name, ends); err != nil {
				return err
			}
		}
		start := time.Now()
		took, err := b.command(ctx, "gnt-node", "modify", "-C", "no", node)
		if err != nil {
			return err
		}
		last, err := lastEnd(ctx, ends, len(others), start)
		if err != nil {
			return err
		}
		fromStart = append(fromStart, ms(last.Sub(start)))
		fromEnd = append(fromEnd, ms(last.Sub(start)-took))
	}
	what := fmt.Sprintf("last of %d SSH sessions gone", b.nodes-1)
	show(what+", after the command's start", "ms", fromStart)
	show(what+", after its end", "ms", fromEnd)
	return nil
}

// sessionEnd is the time at which the client of a session noticed its end.
type sessionEnd struct {
	at  time.Time
	err error
}

// openSession returns as soon as a command runs in the session.
func (b *bench) openSession(ctx context.Context, from, to string, ends chan<- sessionEnd) error {
	p, err := b.c.Spawn(ctx, lab.Cmd{Node: from, Args: []string{"ssh", "-n", "-o", "BatchMode=yes", to, "echo ready; exec sleep 600"}})
	if err != nil {
		return err
	}
	out := bufio.NewReader(p.Stdout)
	if line, err := out.ReadString('\n'); err != nil || strings.TrimSpace(line) != "ready" {
		return errors.Join(fmt.Errorf("ssh from %s to %s: no session: %q", from, to, line), err, p.Kill())
	}
	go func() { // this ends with the session or with ctx
		_, err := io.Copy(io.Discard, out)
		at := time.Now()
		_, waitErr := p.Wait()
		ends <- sessionEnd{at, errors.Join(err, waitErr)}
	}()
	return nil
}

// lastEnd waits for the ends of this number of sessions. None may end before start.
func lastEnd(ctx context.Context, ends <-chan sessionEnd, n int, start time.Time) (last time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i := range n {
		select {
		case e := <-ends:
			if e.err != nil || e.at.Before(start) {
				return last, errors.Join(errors.New("a session ended before the demotion, or badly"), e.err)
			}
			if e.at.After(last) {
				last = e.at
			}
		case <-ctx.Done():
			return last, fmt.Errorf("%d of %d sessions go on", n-i, n)
		}
	}
	return last, nil
}
