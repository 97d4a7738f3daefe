package noded

import (
	"context"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/internal/buildinfo"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/noded/report"
	"rolekey/rpc"
)

func (m *member) serveHealth(_ context.Context, q *rpc.Request) (any, error) {
	v := m.keeper.View()
	h := rpc.HealthReply{OK: v.Map != nil, Version: v.At(), Fresh: m.keeper.Fresh(), Time: m.cfg.now().UTC()}
	if v.Map != nil {
		h.Hash = v.Map.Hash
		h.Master = v.Map.Master == m.id.Node
	}
	h.MasterdLocked = q.Grant.Tier >= rpc.TierCandidate && m.masterdLocked()
	return h, nil
}

// putMap takes maps from anybody.
func (m *member) putMap(ctx context.Context, q *rpc.Request) (any, error) {
	var d rpc.MapDelivery
	if err := q.Decode(&d); err != nil {
		return nil, err
	}
	if err := d.ExpandDelta(q.Grant.Tier, m.keeper.FindMap); err != nil {
		return nil, err
	}
	before := m.keeper.View()
	ack, err := m.feed.Deliver(ctx, &d)
	if err != nil {
		return nil, err
	}
	r := m.ack(ack)
	m.inform(ctx, q, &r, m.keeper.View() == before || len(ack.Faults) > 0)
	if v := m.keeper.View(); v == before && q.Grant.Tier == rpc.TierMaster {
		addFaults(&r, m.rederive(ctx, v))
	}
	return r, nil
}

// rederive rewrites the derived files when the master delivers what is known:
// gnt-cluster redist-conf, or a new master that goes on with a job.
func (m *member) rederive(ctx context.Context, v *candmap.View) fault.List {
	if err := m.derive(ctx, v); err != nil {
		return fault.MakeList(fault.NotDerived, err.Error())
	}
	return nil
}

// putBeacon takes a beacon from anybody.
func (m *member) putBeacon(ctx context.Context, q *rpc.Request) (any, error) {
	var env candmap.Envelope
	if err := q.Decode(&env); err != nil {
		return nil, err
	}
	ack, err := m.feed.DeliverBeacon(env)
	if err != nil {
		return nil, err
	}
	r := m.ack(ack)
	m.inform(ctx, q, &r, true)
	return r, nil
}

// ack adds to the keeper's acknowledgement when trust ends.
func (m *member) ack(a candmap.Ack) rpc.MapAck {
	r := rpc.MapAck{
		Node:        m.id.Node,
		Version:     a.Version,
		Hash:        a.Hash,
		Durable:     a.Durable,
		Fresh:       a.Fresh,
		SSHUntil:    m.sshUntil(),
		SSHMissing:  m.role.SSHMissing(),
		Overruled:   m.overruled.Get(),
		Missing:     a.Missing,
		Enforced:    a.Enforced,
		PeopleUntil: m.ssh.PeopleUntil(),
		HoldsLevel:  m.holdsLevel(),
	}
	if v := m.awaitsMasterd.Load(); v != nil {
		r.OnlyMasterdLags = !a.Enforced && v.At() == a.Version
	}

	var problems fault.List
	r.SSHCommand, problems = m.asked()
	addFaults(&r, slices.Concat(a.Faults, problems, fault.MakeList(fault.SSHDRefuses, m.ssh.Warnings()...)))

	if v := m.keeper.View(); v.Map != nil {
		r.LeaseUntil = m.keeper.Lease().Until(v.Map.Lease())
	}
	return r
}

// addFaults adds faults to an acknowledgement, also in the form that older masters read.
func addFaults(r *rpc.MapAck, faults fault.List) {
	r.Faults = append(r.Faults, faults...).LimitSize()
	r.Problems = append(r.Problems, textform.FormatAckProblems(faults)...)
}

// inform adds what only candidates are told, because strangers need not know it. Without probe it
// does not look at the key files again, so that a new map is acknowledged at once.
func (m *member) inform(ctx context.Context, q *rpc.Request, r *rpc.MapAck, probe bool) {
	r.Time = m.cfg.now().UTC() // public, as in serveHealth: a node that is years ahead recognizes no candidate
	if q.Grant.Tier < rpc.TierCandidate {
		return
	}
	r.Forks = m.keeper.Forks()
	r.TooFewAnswers = m.keeper.Doubt() != candmap.Sure
	r.Resources = report.Resources(m.cfg.Paths.StateDir())
	r.MasterdLocked = m.masterdLocked()
	r.Software = buildinfo.Version()
	r.Instance = rpc.Instance{Node: m.id.Node, ID: m.instance.id, AgeMS: time.Since(m.instance.began).Milliseconds()}
	if m.candidate(m.view()) { // a copy calls once in a lease
		r.Callers = m.callers.listRecent(3 * m.readLease())
	}
	for _, d := range m.denied.List() {
		r.Denied = append(r.Denied, d.Name)
	}
	r.KeysProblem = m.keyHealth.recallProblem()
	if probe {
		r.KeysProblem = m.findKeyProblem(ctx)
	}
	r.Readiness = m.reportReadiness()
}
