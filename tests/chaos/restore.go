package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/kit"
)

// restored is a node whose disk was put back to an older copy. The history lists them in the same
// order.
type restored struct {
	node      Node
	newest    cluster.Version // the newest map at that moment
	candidate bool            // at that moment
	stranger  bool            // its certificates have been replaced since the copy was made
}

// restore copies the disk of a node, and puts the copy back when the fault ends, as an administrator
// would do with a virtual machine.
func (r *Run) restore(ctx context.Context, f Fault) (end func()) {
	n, from := r.world.Nodes()[f.Nodes[0]], r.world.Now()
	before, alone := identity(n), r.alone(n)
	back := r.world.Snapshot(f.Nodes[0])
	return func() {
		open := r.giving.close()
		if open == nil {
			return
		}
		defer open()
		newest, err := newestMap(r.world.Nodes())
		if err != nil || back == nil || !r.spares(ctx, newest, n) {
			return
		}
		if alone {
			return // the copy may lead itself: see "After an absence" in candmap/README.rst
		}
		r.restored = append(r.restored, restored{n, newest.At(), entryOf(newest, n) != nil, identity(n) != before})
		r.record.restore(judge.Restore{Node: n.Short(), From: from, At: r.world.Now()})
		back()
	}
}

// alone reports whether a node is the only voter.
func (r *Run) alone(n Node) bool {
	m, err := newestMap(r.world.Nodes())
	if err != nil {
		return false
	}
	entry := entryOf(m, n)
	return entry != nil && entry.Voter && !slices.ContainsFunc(m.Candidates, func(c candmap.Candidate) bool { return c.Voter && c.UUID != entry.UUID })
}

// identity returns the certificates by which others recognise a node.
func identity(n Node) (text string) {
	at := paths.Layout{Root: n.Machine().Root}
	for _, file := range []string{at.ServerCert(), at.IdentityCert()} {
		b, _ := os.ReadFile(file) // it is missing while a node joins
		text += string(b)
	}
	return text
}

// newestMap returns the newest map on the nodes' disks.
func newestMap(nodes []Node) (newest *candmap.Map, err error) {
	for _, n := range nodes {
		if m, e := mapOf(n); e != nil {
			err = e // a full disk may have none
		} else if newest == nil || m.At().Newer(newest.At()) {
			newest = m
		}
	}
	if newest != nil {
		return newest, nil
	}
	return nil, err
}

func mapOf(n Node) (*candmap.Map, error) {
	env, err := kit.CurrentMap(n.Machine())
	if err != nil {
		return nil, err
	}
	return candmap.DecodeMap(env.Payload)
}

func entryOf(m *candmap.Map, n Node) *candmap.Candidate {
	for i := range m.Candidates {
		if string(m.Candidates[i].Name) == n.Machine().Name {
			return &m.Candidates[i]
		}
	}
	return nil
}

// settled is how long raft may count the vote of a node after the map has taken it.
const settled = 3 * time.Second

// spares reports whether the cluster can do without this node. A candidate with an old disk does not
// vote until it is added again, so there may be one in a run, and not the master. Nor may a job be
// taking the role of another voter, or begin to: without two of three, only gnt-cluster recover helps.
func (r *Run) spares(ctx context.Context, m *candmap.Map, n Node) bool {
	entry, voters := entryOf(m, n), 0
	if entry == nil {
		return true
	}
	for _, c := range m.Candidates {
		if c.Voter {
			voters++
		}
	}
	for _, o := range r.restored {
		if o.candidate {
			return false
		}
	}
	if time.Since(m.Issued) < r.plan.allowForDisks(settled) {
		return false
	}
	return m.Master != entry.UUID && (!entry.Voter || voters >= 3 && r.idle(ctx))
}

// idle reports whether the master says that no job is running. Other candidates may not know the newest.
func (r *Run) idle(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, n := range r.world.Nodes() {
		var info wire.Info
		var jobs []wire.JobHead
		if call(ctx, n, request{verb: http.MethodGet, path: "/2/info", id: rpc.NewRequestID(), out: &info}) == nil && info.Rolekey.Ready {
			return call(ctx, n, request{verb: http.MethodGet, path: "/2/jobs?bulk=1", id: rpc.NewRequestID(), out: &jobs}) == nil && unfinished(jobs) == nil
		}
	}
	return false
}

// caughtUp notes which restored nodes follow the newest map again. A node writes a map to its disk
// when it has enforced it.
func (r *Run) caughtUp() {
	for i, o := range r.restored {
		note := &r.record.history.Restores[i]
		if m, err := mapOf(o.node); note.Until == nil && err == nil && !o.newest.Newer(m.At()) {
			note.Until = new(r.world.Now())
		}
	}
}

// addAgain adds the nodes again that cannot go on with their old disks, as docs/runbooks.rst says. A
// master among them can: it was demoted and promoted meanwhile.
func (c *client) addAgain(ctx context.Context) error {
	for _, o := range c.restored {
		if !o.candidate && !o.stranger {
			continue
		}
		c.away, c.left = o.node, false
		if err := c.within(recovery, func() error {
			if leads(c.world.Nodes(), o.node) {
				return nil
			}
			return c.rejoin(ctx)
		}); err != nil {
			return errors.Join(fmt.Errorf("%s has a restored disk", o.node.Short()), err)
		}
	}
	return nil
}

func leads(nodes []Node, n Node) bool {
	m, err := newestMap(nodes)
	if err != nil {
		return false
	}
	entry := entryOf(m, n)
	return entry != nil && entry.UUID == m.Master
}
