package masterd

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/leader"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Admit implements rapi.Backend.
func (d *Daemon) Admit(ctx context.Context, spec rapi.AdmitSpec) (rapi.AdmitResult, error) {
	m, err := d.running()
	if err != nil {
		return rapi.AdmitResult{}, err
	}
	if err := m.Ready(); err != nil {
		return rapi.AdmitResult{}, err
	}

	before := m.node.State()
	if l := m.leadership.holder(); l != nil {
		if err := mayAdmit(ctx, l, spec); err != nil {
			return rapi.AdmitResult{}, err
		}
	}

	rec, seed, err := pki.NewRecord(spec.Record(), d.cfg.Now())
	if err != nil {
		return rapi.AdmitResult{}, err
	}
	rec.Remote = spec.Remote
	rec.Person = audit.CallerOf(ctx).Person

	if _, err := m.Change(ctx, state.KindJoinTokenCreate, state.JoinTokenCreate{Record: rec}, spec.Actor, spec.Request); err != nil {
		return rapi.AdmitResult{}, err
	}

	// The author's access may have ended while the request was under way, for example during the hooks.
	// That change did not revoke this token, so keep its secret from the caller.
	if state.HasLostAuthor(rec, before, m.node.State()) {
		return rapi.AdmitResult{}, cmp.Or(d.RevokeJoinToken(ctx, rec.ID, spec.Actor, spec.Request), errAuthorLost)
	}

	held := m.keeper.View().Map
	token, err := pki.NewToken(pki.TokenFields{
		Cluster:    held.Cluster,
		Record:     rec.ID,
		Name:       rec.Name,
		Candidates: listJoinAddresses(held),
		MapPin:     anchor(m.node.State(), held),
		Seed:       seed,
	})
	return rapi.AdmitResult{Token: token, Record: rec}, err
}

var errAuthorLost error = cluster.Errorf(cluster.CodeForbidden, "your access has ended while the join token was being made")

// mayAdmit runs the administrator's hooks for adding the node that spec describes. It returns an error
// if they refuse.
func mayAdmit(ctx context.Context, l *leader.Leader, spec rapi.AdmitSpec) error {
	flags := cluster.Flags{
		MasterCapable: spec.MasterCapable == nil || *spec.MasterCapable,
		VMCapable:     spec.VMCapable == nil || *spec.VMCapable,
	}
	addresses, _ := spec.Apply(spec.Addresses, cluster.Ports{})
	return l.MayAdmit(ctx, spec.Name, addresses, flags)
}

// anchor returns the map hash to put into a join token. The joining node starts from that map to verify
// all later ones.
//
// anchor chooses the newest published map that changed the voters' keys or the recovery keys, because
// candidates keep such maps forever. It skips any map that was replaced for having a wrong date, since
// some candidates may lack that map.
func anchor(s *state.State, held *candmap.Verified) cluster.Digest {
	for _, e := range slices.Backward(s.Chain) {
		if e.ChangesSigners && !e.Version.Newer(held.At()) && !s.Replaced(e) {
			return e.Hash
		}
	}
	return held.Hash
}

// maxJoinAddresses is the maximum number of candidate addresses in a join token.
const maxJoinAddresses = 3

// listJoinAddresses returns the masterd addresses of up to maxJoinAddresses candidates, at which a new node can ask to
// join. The master's address comes first.
func listJoinAddresses(m *candmap.Verified) []netip.AddrPort {
	var out []netip.AddrPort
	add := func(c *candmap.Candidate) {
		if c != nil && len(out) < maxJoinAddresses {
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

// RevokeJoinToken implements rapi.Backend.
func (d *Daemon) RevokeJoinToken(ctx context.Context, id cluster.UUID, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindJoinTokenRevoke, state.JoinTokenRevoke{ID: id}, actor, request)
	return err
}

func (m *candidate) serveAdmit(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.AdmitRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	call, err := callOf(q)
	if err != nil {
		return nil, err
	}

	resumed := m.node.Resumed()
	reply, err := m.keys.Admit(ctx, call, req)
	if !resumed && cluster.CodeOf(err) == cluster.CodeTokenUnknown {
		err = cluster.Errorf(cluster.CodeBusy, "this candidate has restarted, and cannot check the join token until there is a master")
	}
	if err != nil {
		m.auditJoinToken(q, req.Request, err)
	}
	return reply, err
}

// auditJoinToken writes to the audit log that a machine's request to join was refused. The logged name
// is taken from the request, and is not verified.
func (m *candidate) auditJoinToken(q *rpc.Request, request json.RawMessage, err error) {
	var body struct {
		Name   string `json:"name"`
		Record string `json:"record"`
	}
	_ = json.Unmarshal(request, &body) // best effort: the request may have been refused as malformed
	m.d.audit.Write(audit.Event{
		Act:    audit.JoinTokenRefused,
		Caller: q.Caller(),
		Target: body.Name,
		Before: audit.Values{"record": body.Record},
	}.Of(err))
}
