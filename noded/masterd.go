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
	"rolekey/internal/wake"
	"rolekey/noded/identity"
	"rolekey/noded/internal/burst"
	"rolekey/rpc"
)

// viewPoll is how long a request for the next view waits.
const viewPoll = 25 * time.Second

// localView describes this node for masterd, which holds the view since; nil
// means none. The roster and the chain are of use only as far as it lacks them.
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

// docsSince lists the documents of the roster of v that masterd with the view
// since lacks. Of a roster that is not the one that the map names it keeps none.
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

// absent returns nil if this machine is in no cluster. A member that has not
// started, or starts again, is no reason for masterd to forget the cluster and
// give up what it leads.
func (d *Daemon) absent() error {
	id, err := identity.Read(d.cfg.Paths.NodeDir())
	if err == nil && id != nil {
		err = cluster.Errorf(cluster.CodeUnavailable, "this node's member is being started")
	}
	return err
}

// serveView answers local root on noded's socket. With ?serial=N it waits until
// something differs from what had that number.
func (d *Daemon) serveView(ctx context.Context, _ *struct{}) (any, error) {
	m := d.runningMember()
	if m == nil {
		return rpc.LocalViewReply{}, d.absent()
	}
	known, err := strconv.ParseUint(rpc.LocalQuery(ctx, "serial"), 10, 64)
	news := m.news.Wait()
	if err == nil && known == m.serial.Load() {
		ctx, cancel := context.WithTimeout(ctx, viewPoll)
		defer cancel()
		_ = pause(ctx, viewPoll, news)
	}
	v := m.keeper.View()
	if v.Map == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	}
	return m.localView(v, nil), nil
}

const (
	// masterdRound is how often noded looks whether masterd was started anew.
	masterdRound = time.Second
	// masterdRest is how long news wait for more of them while masterd has
	// nothing to do but to know.
	masterdRest = 500 * time.Millisecond
)

// followMasterd tells masterd of everything that changes between deliveries:
// beacons, freshness, and all of it to a masterd that was just started.
func (m *member) followMasterd(ctx context.Context) error {
	var told uint64
	var pacer burst.Pacer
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

		if err := pause(ctx, wake.Align(masterdRound), news); err != nil {
			return err
		}
		if m.serial.Load() != serial && m.masterd.Idle() && !m.candidate(m.keeper.View()) {
			if err := pause(ctx, pacer.ChoosePause(v, masterdRest), nil); err != nil {
				return err
			}
		}
	}
}

func (m *member) tellMasterd(ctx context.Context, v *candmap.View) error {
	return m.masterd.Tell(ctx, v, m.candidate(v), func() bool { return m.view() == v },
		func(since *candmap.View) rpc.LocalViewReply { return m.localView(v, since) })
}

// takeOffered takes what masterd knows and this node does not: the newest news, if
// this node was restarted, and the map of a recovery that was interrupted after
// its commit.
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
