package noded

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// viewPoll is the longest that a long-polling request to serveView waits for a change.
const viewPoll = 25 * time.Second

// localView builds the message that gives the local masterd this node's identity and the view v (a map
// with its roster). The parameter since is the view that masterd already has, or nil. Earlier maps
// and roster documents are included only if masterd lacks them.
func (m *member) localView(v, since *candmap.View) rpc.LocalViewReply {
	r := rpc.LocalViewReply{
		Cluster:     m.id.Cluster,
		Node:        m.id.Node,
		Incarnation: m.id.Incarnation,
		Addresses:   m.id.Addresses,
		Ports:       m.id.Ports,
		CA:          m.certs.Roots().Certificates()[0].Raw,
		Fresh:       m.keeper.Fresh(),
		LastHeard:   m.keeper.Lease().Last(),
		Term:        m.terms.Highest().Term,
		Serial:      m.serial.Load(),
		Evicted:     m.evicted.List(),
	}

	r.Hints = m.listHints()
	r.Origin = m.keeper.Lease().Origin()
	if all := m.certs.Roots().Certificates(); len(all) > 1 {
		for _, c := range all {
			r.CAs = append(r.CAs, c.Raw)
		}
	}

	if n := m.self(); n != nil {
		r.Addresses = n.Addresses
	}
	if v.Map != nil {
		r.Map = v.Map.Envelope
	}
	if b, ok := m.keeper.Beacon(); ok && m.keeper.Doubt() != candmap.DoubtAll {
		r.Beacon = &b
	}

	switch {
	case since == v:
		return r
	case since == nil:
		r.Chain = m.keeper.Chain()
		r.Whole = true
	default:
		r.Chain = slices.DeleteFunc(m.keeper.Since(since.At()), func(e candmap.Envelope) bool { return bytes.Equal(e.Payload, r.Map.Payload) })
	}

	r.Docs = docsSince(v, since)
	return r
}

// docsSince returns the documents of v's roster that masterd lacks. The parameter since is the view
// that was sent to masterd earlier. If the roster and the map of that earlier view do not match,
// masterd has not kept the roster, so all documents are returned.
func docsSince(v, since *candmap.View) (docs [][]byte) {
	if v.Roster == nil {
		return nil
	}

	var have map[cluster.Digest][]byte
	if since != nil && since.Complete() {
		have = since.Roster.Docs()
	}

	for digest, doc := range v.Roster.Docs() {
		if have[digest] == nil {
			docs = append(docs, doc)
		}
	}
	return docs
}

// explainNoMember explains why noded is not running as a cluster member. It returns nil if this machine
// is not in a cluster, and an error if noded is still starting or restarting as a member. Without the
// error, masterd would conclude that the node has left, forget the cluster and give up leadership.
func (d *Daemon) explainNoMember() error {
	id, err := identity.Read(d.cfg.Paths.NodeDir())
	if err == nil && id != nil {
		err = cluster.Errorf(cluster.CodeUnavailable, "this node's member is being started")
	}
	return err
}

// serveView returns this node's identity, map and roster on noded's local socket. With ?serial=N it
// long-polls: if the change counter is still N, it first waits up to viewPoll for a change.
func (d *Daemon) serveView(ctx context.Context, _ *struct{}) (any, error) {
	m := d.runningMember()
	if m == nil {
		return rpc.LocalViewReply{}, d.explainNoMember()
	}

	known, err := strconv.ParseUint(rpc.LocalQuery(ctx, "serial"), 10, 64)
	news := m.news.Wait()
	if err == nil && known == m.serial.Load() {
		ctx, cancel := context.WithTimeout(ctx, viewPoll)
		defer cancel()
		_ = task.Pause(ctx, viewPoll, news)
	}

	v := m.keeper.View()
	if v.Map == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	}
	return m.localView(v, nil), nil
}

const (
	// masterdPollInterval is the interval at which noded checks whether masterd has restarted.
	masterdPollInterval = time.Second
	// masterdBatchDelay is the base delay for batching updates to an idle masterd. On a node that is not a
	// candidate, masterd enforces nothing, so updates are not urgent.
	masterdBatchDelay = 500 * time.Millisecond
)

// followMasterd keeps the local masterd up to date until ctx ends. It forwards what changes between map
// deliveries, such as beacons and the map's freshness, and sends the whole view to a masterd that has
// just started.
func (m *member) followMasterd(ctx context.Context) error {
	var told uint64
	var pacer candmap.Pacer
	for {
		news := m.news.Wait()
		serial := m.serial.Load()
		v := m.keeper.View()
		m.evicted.Follow(v)

		if v.Map != nil && (serial != told || m.masterd.Untold(v)) {
			if err := m.tellMasterd(ctx, v); err == nil {
				told = serial
			} else if ctx.Err() == nil {
				m.log.Warn("masterd does not follow the map", zap.Error(err))
			}
		}

		m.takeOffered(ctx)
		m.masterd.LookLocked(ctx)

		if err := task.Pause(ctx, task.Align(masterdPollInterval), news); err != nil {
			return err
		}
		if m.serial.Load() != serial && m.masterd.Idle() && !m.candidate(m.keeper.View()) {
			if err := task.Pause(ctx, pacer.ChoosePause(v, masterdBatchDelay), nil); err != nil {
				return err
			}
		}
	}
}

func (m *member) tellMasterd(ctx context.Context, v *candmap.View) error {
	return m.masterd.Tell(ctx, v, m.candidate(v), func() bool { return m.view() == v },
		func(since *candmap.View) rpc.LocalViewReply { return m.localView(v, since) })
}

// takeOffered applies the updates that the local masterd has but noded lacks. There are two cases.
// After a restart of noded, masterd can supply the latest map and beacon. And if a cluster recovery was
// interrupted after masterd committed it, masterd supplies the resulting map.
func (m *member) takeOffered(ctx context.Context) {
	m.overruled.Save()
	if news := m.masterd.TakeNews(); news != nil && !m.keeper.Fresh() {
		m.feed.Take(ctx, m.id.Node, news)
	}
	d := m.masterd.TakeRecovery()
	if d == nil {
		return
	}
	m.feed.TakeOffered(ctx, d)
}

// masterdLocked reports whether this node is a candidate whose keys somebody must unlock.
func (m *member) masterdLocked() bool { return m.candidate(m.keeper.View()) && m.masterd.Locked() }
