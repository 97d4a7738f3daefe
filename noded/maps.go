package noded

import (
	"context"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/internal/buildinfo"
	"rolekey/internal/report/fault"
	"rolekey/noded/check"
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

// putMap handles the delivery of signed maps and returns this node's acknowledgement. Any caller may
// deliver maps, since their signatures are verified.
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

	isRepeated := m.keeper.View() == before && q.Grant.Tier == rpc.TierMaster
	if isRepeated {
		m.ssh.RecheckSSHD(ctx, before)
	}

	r := m.ack(ack)
	m.inform(ctx, q, &r, m.keeper.View() == before || len(ack.Faults) > 0)
	if isRepeated {
		r.Faults = slices.Concat(r.Faults, m.rederive(ctx, before)).LimitSize()
	}
	return r, nil
}

// rederive rewrites ssh's client files and the ssconf files, and returns any failure as a fault. It is
// called when the master resends this node's current map. The master does so for "gnt-cluster
// redist-conf", and when it resumes a job of the previous master.
func (m *member) rederive(ctx context.Context, v *candmap.View) fault.List {
	if err := m.derive(ctx, v); err != nil {
		return fault.MakeList(fault.NotDerived, err.Error())
	}
	return nil
}

// putBeacon handles the delivery of a beacon, the signed message that renews the map's lease. Any
// caller may deliver one.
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

// ack builds the reply to a received map or beacon from the given acknowledgement. It adds the expiry
// of the map's lease and the state of SSH on this node, including when the authorized keys expire.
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
	r.SSHCommand, problems = m.checkKeyCommand()
	r.Faults = slices.Concat(a.Faults, problems, fault.MakeList(fault.SSHDRefuses, m.ssh.Warnings()...)).LimitSize()

	if v := m.keeper.View(); v.Map != nil {
		r.LeaseUntil = m.keeper.Lease().Until(v.Map.Lease())
	}
	return r
}

// inform adds details of this node's health to the acknowledgement r. Callers other than master
// candidates get only the current time. If probe is false, inform uses the last probe of root's key
// files instead of running a new one, so that a new map is acknowledged without delay.
func (m *member) inform(ctx context.Context, q *rpc.Request, r *rpc.MapAck, probe bool) {
	// Send the time to any caller, as serveHealth does. If this node's clock is years ahead, all
	// certificates look expired, so the node would not recognize any caller as a candidate.
	r.Time = m.cfg.now().UTC()
	if q.Grant.Tier < rpc.TierCandidate {
		return
	}

	r.Forks = m.keeper.Forks()
	r.TooFewAnswers = m.keeper.Doubt() != candmap.Sure
	r.Resources = check.MeasureResources(m.cfg.Paths.StateDir())
	r.MasterdLocked = m.masterdLocked()
	r.Software = buildinfo.Version()
	r.Instance = rpc.Instance{Node: m.id.Node, ID: m.instance.id, AgeMS: time.Since(m.instance.began).Milliseconds()}
	if m.candidate(m.view()) {
		// Report the recent callers, so that the master can detect a clone of a node. A clone calls
		// once per lease period (see callIfUnreached), so three periods are enough.
		r.Callers = m.callers.listRecent(3 * m.readLease())
	}
	for _, d := range m.denied.List() {
		r.Denied = append(r.Denied, d.Name)
	}

	r.KeysProblem = m.keyHealth.recallProblem()
	if probe {
		r.KeysProblem = m.findKeyProblem(ctx)
	}
	r.Audit = m.reportAuditHealth()
	r.Readiness = m.reportReadiness()
	r.AccessRevision = m.readAccessRevision()
}
