package masterd

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/clocks"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/leader"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

var (
	_ rapi.Backend    = (*Daemon)(nil)
	_ rapi.Rememberer = (*Daemon)(nil)
	_ rapi.KeyFinder  = (*Daemon)(nil)
)

// State implements rapi.Backend.
func (d *Daemon) State() (*state.State, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}
	return m.known()
}

// Watch implements rapi.Backend.
func (d *Daemon) Watch() <-chan struct{} {
	m, err := d.running()
	if err != nil {
		c := make(chan struct{})
		close(c) // the caller asks State again, which returns the reason
		return c
	}
	return m.node.Watch()
}

// Ready implements rapi.Backend.
func (d *Daemon) Ready() error {
	m, err := d.running()
	if err != nil {
		return err
	}
	return m.Ready()
}

// Self implements rapi.Backend.
func (d *Daemon) Self() cluster.Name {
	if s := d.noded.Node(); s != nil {
		return s.Name()
	}
	return ""
}

// Change implements rapi.Backend.
func (d *Daemon) Change(ctx context.Context, kind string, body any, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	if err := m.checkClocks(ctx); err != nil {
		return err
	}
	_, err = m.Change(ctx, kind, body, actor, request)
	return err
}

// Cancel implements rapi.Backend.
func (d *Daemon) Cancel(ctx context.Context, id int64, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	if err := engine.Cancelable(m.node.State(), id); err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindJobUpdate, engine.CancelingUpdate(id), actor, request)
	return err
}

// Archive implements rapi.Backend.
func (d *Daemon) Archive(ctx context.Context, ids []int64, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindJobArchive, state.JobArchive{IDs: ids}, actor, request)
	return err
}

// Admit implements rapi.Backend.
func (d *Daemon) Admit(ctx context.Context, spec rapi.AdmitSpec) (rapi.AdmitResult, error) {
	m, err := d.running()
	if err != nil {
		return rapi.AdmitResult{}, err
	}
	if err := m.Ready(); err != nil {
		return rapi.AdmitResult{}, err
	}
	if l := m.office.holder(); l != nil {
		if err := mayAdmit(ctx, l, spec); err != nil {
			return rapi.AdmitResult{}, err
		}
	}
	rec, seed, err := pki.NewRecord(spec.Record(), d.cfg.Now())
	if err != nil {
		return rapi.AdmitResult{}, err
	}
	rec.Remote = spec.Remote && m.node.State().FeatureLevel >= state.LevelGrants
	if m.node.State().FeatureLevel >= state.LevelInventory {
		rec.Person = audit.CallerOf(ctx).Person
	}
	if _, err := m.Change(ctx, state.KindAdmissionCreate, state.AdmissionCreate{Record: rec}, spec.Actor, spec.Request); err != nil {
		return rapi.AdmitResult{}, err
	}
	held := m.keeper.View().Map
	token, err := pki.NewToken(pki.TokenFields{
		Cluster: held.Cluster, Record: rec.ID, Name: rec.Name, Candidates: doors(held), MapPin: anchor(m.node.State(), held), Seed: seed,
	})
	return rapi.AdmitResult{Token: token, Record: rec}, err
}

// mayAdmit asks the administrator's hooks.
func mayAdmit(ctx context.Context, l *leader.Leader, spec rapi.AdmitSpec) error {
	flags := cluster.Flags{
		MasterCapable: spec.MasterCapable == nil || *spec.MasterCapable, VMCapable: spec.VMCapable == nil || *spec.VMCapable,
	}
	addresses, _ := spec.Apply(spec.Addresses, cluster.Ports{})
	return l.MayAdmit(ctx, spec.Name, addresses, flags)
}

// anchor returns the hash that a join token pins: that of the newest published
// map that changed the authority. Candidates keep such maps for ever, and the maps that
// follow it, up to the day when the node joins, are signed by that authority. Not all
// candidates have a map that was replaced.
func anchor(s *state.State, held *candmap.Verified) cluster.Digest {
	for _, e := range slices.Backward(s.Chain) {
		if e.Authority && !e.Version.Newer(held.At()) && !s.Replaced(e) {
			return e.Hash
		}
	}
	return held.Hash
}

// maxDoors is how many candidates a join token names.
const maxDoors = 3

// doors returns the addresses at which a new node can ask for admission, the master's
// first.
func doors(m *candmap.Verified) []netip.AddrPort {
	var out []netip.AddrPort
	add := func(c *candmap.Candidate) {
		if c != nil && len(out) < maxDoors {
			out = append(out, netip.AddrPortFrom(c.Addresses[0], c.MasterdPort))
		}
	}
	add(m.Candidate(m.Master))
	for i := range m.Candidates {
		if m.Candidates[i].UUID != m.Master {
			add(&m.Candidates[i])
		}
	}
	return out
}

// RevokeAdmission implements rapi.Backend.
func (d *Daemon) RevokeAdmission(ctx context.Context, id cluster.UUID, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindAdmissionRevoke, state.AdmissionRevoke{ID: id}, actor, request)
	return err
}

// Nodes implements rapi.Backend. It tells what each node confirmed to this master last.
func (d *Daemon) Nodes() []rapi.NodeStatus {
	m, err := d.running()
	if err != nil {
		return nil
	}
	now := d.cfg.Now()
	l := m.office.holder()
	var margins clocks.Margins
	if l != nil {
		margins = l.FindMargins()
	}
	var out []rapi.NodeStatus
	for _, n := range m.node.State().SortedNodes() {
		if l == nil { // nodes report to the master only
			out = append(out, rapi.NodeStatus{Node: n.UUID})
			continue
		}
		out = append(out, statusOf(n.UUID, l.Contact(n.UUID), margins.FindMargin(n.UUID), now))
	}
	return out
}

func statusOf(node cluster.NodeID, c leader.Contact, m clocks.Margin, now time.Time) rapi.NodeStatus {
	s := rapi.NodeStatus{Node: node, Reachable: c.Failures == 0 && !c.At.IsZero(), Problem: c.Err}
	if !c.At.IsZero() {
		s.Version, s.Hash = c.Ack.Version, c.Ack.Hash
		s.Age, s.Resources, s.Locked = now.Sub(c.At), c.Ack.Resources, c.Ack.MasterdLocked
		s.LeaseUntil, s.SSHUntil, s.EndUnknown = m.StateEnd(c.Ack.LeaseUntil), m.StateEnd(c.Ack.SSHUntil), m.Doubt
		s.Fresh = c.Ack.Fresh && now.Before(c.Ack.LeaseUntil)
	}
	return s
}

// inspectTimeout bounds one question to one node.
const inspectTimeout = 5 * time.Second

// Inspect implements rapi.Backend.
func (d *Daemon) Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error) {
	m, err := d.running()
	if err != nil {
		return rpc.NodeState{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return calls{m}.State(ctx, node)
}

// FindMachineKeys asks the nodes for root's default SSH keys, and returns the present and removed
// nodes that have each key, by fingerprint.
func (d *Daemon) FindMachineKeys(ctx context.Context) (map[string][]cluster.Name, error) {
	l, err := d.findLeader()
	if err != nil {
		return nil, err
	}
	return l.RefreshRootKeys(ctx), nil
}

// RootKeys implements rapi.KeyFinder.
func (d *Daemon) RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error) {
	m, err := d.running()
	if err != nil {
		return rpc.RootKeysReply{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return calls{m}.RootKeys(ctx, node)
}
