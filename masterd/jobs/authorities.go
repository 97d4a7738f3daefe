package jobs

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// The authorities for services are renewed in phases, so that no handshake between two nodes
// fails. First, all nodes also trust the next certificate of each authority. Then it issues
// new certificates to all nodes. When no node uses an old one, the former certificate of the
// authority is no longer trusted. Each phase follows from the state and the answers of the
// nodes, so a renewal is resumed by starting it again.

// stepRenewAuthorities renews the authorities for services.
const stepRenewAuthorities roles.StepKind = "renew-authorities"

// AuthoritiesDue reports whether authorities for services must be renewed: a node that has
// lost the candidate role knows their keys, two thirds of their life are over, a renewal was
// interrupted, or the state is older than what the nodes trust.
func AuthoritiesDue(s *state.State, now time.Time) bool {
	return hasAuthorities(s) &&
		(!s.Grants.Held.IsZero() || renewing(s) || slices.ContainsFunc(s.Grants.Authorities, func(a state.GrantAuthority) bool { return authorityDue(&a, now) }))
}

func hasAuthorities(s *state.State) bool { return s.Grants != nil && len(s.Grants.Authorities) > 0 }

func authorityDue(a *state.GrantAuthority, now time.Time) bool {
	cert, err := x509.ParseCertificate(a.Roots[0].Cert)
	return a.Known || err == nil && !now.Before(services.RenewAt(cert))
}

// renewing reports whether nodes trust certificates of authorities that do not issue yet.
func renewing(s *state.State) bool {
	return slices.ContainsFunc(s.Grants.Authorities, func(a state.GrantAuthority) bool { return a.Next })
}

// aboutAuthorities is in the summary of jobs that renew authorities which are due.
const aboutAuthorities = "authorities for services"

// RenewAuthorities returns the operation that renews the authorities which are due.
func RenewAuthorities() (opcode.Op, error) {
	return opcode.New(opcode.ClusterRenewCrypto, aboutAuthorities, map[string]bool{"due_service_authorities": true, "after_removal": true})
}

// renewAuthorities runs the phases that are left.
func (r *run) renewAuthorities(ctx context.Context, left *resume) error {
	for {
		s := r.c.State()
		if !hasAuthorities(s) {
			return nil
		}
		old := left.Renew.oldAuthorities(s, r.c.Now())
		var err error
		switch {
		case !s.Grants.Held.IsZero():
			err = r.changeAuthorities(ctx, state.AuthoritiesReplace, s.Grants.Authorities)
		case renewing(s):
			if err = r.awaitTrust(ctx); err == nil {
				err = r.changeAuthorities(ctx, state.AuthoritiesSwitch, nil)
			}
		case len(old) == 0:
			return r.endAuthorities(ctx)
		case r.canceling():
			return errCanceled
		default:
			err = r.changeAuthorities(ctx, state.AuthoritiesPrepare, old)
		}
		if err != nil {
			return err
		}
	}
}

// oldAuthorities returns the authorities that still issue with a certificate to be replaced.
func (n *renewal) oldAuthorities(s *state.State, now time.Time) (old []state.GrantAuthority) {
	for _, a := range s.Grants.Authorities {
		if slices.Contains(n.Services, cluster.DigestOf(a.Roots[0].Cert)) || authorityDue(&a, now) {
			old = append(old, a)
		}
	}
	return old
}

// changeAuthorities commits one phase. fresh lists the authorities that get a new certificate.
func (r *run) changeAuthorities(ctx context.Context, step string, fresh []state.GrantAuthority) error {
	change := state.AuthoritiesChange{Step: step}
	for _, a := range fresh {
		root, err := services.NewRoot(a.Name, r.c.State().Cluster.Name, r.c.Now())
		if err != nil {
			return err
		}
		key, err := root.MarshalKey()
		if err != nil {
			return err
		}
		change.New = append(change.New, state.NewRoot{Authority: a.Name, Cert: root.Cert.Raw, Key: key})
	}
	if step == state.AuthoritiesReplace {
		r.say(" - WARNING: The cluster continues from an older state, which may lack revoked certificates. So all authorities for services are replaced at once: " +
			"until a node has new certificates, its services refuse the others")
	}
	_, err := (&roll{run: r}).commit(ctx, state.KindAuthorities, func(u *state.JobUpdate) any { change.Job = u; return change })
	return err
}

// awaitTrust waits until every node that answers trusts the next certificates of the
// authorities.
func (r *run) awaitTrust(ctx context.Context) error {
	g, nodes := r.services(false, servicesLimit), servicesBehind(nil, r.c.State())
	if g == nil {
		return errors.New("this master cannot ask nodes what their services trust")
	}
	g.all(ctx, nodes)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	g.toldOf("services: trust in the next authorities", len(nodes), g.lines(nodes))
	return nil
}

// endAuthorities waits until all nodes have new certificates. Then it ends the trust in the
// former authorities, unless a node still needs it.
func (r *run) endAuthorities(ctx context.Context) error {
	g, nodes := r.services(true, newCertificatesLimit), servicesBehind(nil, r.c.State())
	if g == nil {
		return errors.New("this master cannot ask nodes for the certificates of their services")
	}
	g.all(ctx, nodes)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	g.toldOf("services: new certificates", len(nodes), g.lines(nodes))
	s := r.c.State()
	if names := heldNodes(s); len(names) > 0 {
		r.say(fmt.Sprintf(" - WARNING: These nodes get no new certificates until root on the master has confirmed what they get. The command is: gnt-cluster grants confirm %s", strings.Join(names, " ")))
	}
	if !HasFormerRoots(s) {
		return nil
	}
	var holders []string
	for _, n := range nodes {
		if NeedsFormerRoots(s, n.UUID, g.reports[n.UUID]) {
			holders = append(holders, string(n.Name))
		}
	}
	if until := FormerRootsEnd(s); len(holders) > 0 && until.After(r.c.Now()) {
		r.say(fmt.Sprintf(" - WARNING: The former certificates of the authorities for services stay in ca.pem because these nodes may still need them, but not after %s: %s",
			bound(&until), strings.Join(holders, ", ")))
		return nil
	}
	if err := r.changeAuthorities(ctx, state.AuthoritiesRetire, nil); err != nil {
		return err
	}
	r.say(" - INFO: The services have certificates of the new authorities. The former ones have left ca.pem")
	return nil
}

// heldNodes returns the nodes that keep what they had before a recovery.
func heldNodes(s *state.State) (names []string) {
	for _, n := range s.SortedNodes() {
		if !n.HeldGrants.IsZero() {
			names = append(names, string(n.Name))
		}
	}
	return names
}

// lines says which nodes do not follow, and why.
func (g *servicesRoll) lines(nodes []*state.Node) (out []string) {
	for _, n := range nodes {
		if why, open := g.missed[n.UUID]; open {
			out = append(out, string(n.Name)+" "+cmp.Or(safetext.Shorten(strings.Join(why, "; "), state.MaxAnswer), "unreachable"))
		}
	}
	return out
}

// HasFormerRoots reports whether nodes trust certificates of authorities that do not issue any
// more.
func HasFormerRoots(s *state.State) bool {
	return s.Grants != nil && !renewing(s) && slices.ContainsFunc(s.Grants.Authorities, func(a state.GrantAuthority) bool { return len(a.Roots) > 1 })
}

// FormerRootsEnd returns when the last certificate ends that a former authority issued.
func FormerRootsEnd(s *state.State) (last time.Time) {
	for _, a := range s.Grants.Authorities {
		for _, root := range a.Roots[1:] {
			if root.Ends.After(last) {
				last = root.Ends
			}
		}
	}
	return last
}

// NeedsFormerRoots reports whether services of a node may still use certificates of a former
// authority. report is nil if the node does not answer.
func NeedsFormerRoots(s *state.State, node cluster.NodeID, report *rpc.GrantsReport) bool {
	list := listOf(s, node)
	if list == nil {
		return true
	}
	return slices.ContainsFunc(list.Items, func(i *grants.Item) bool {
		return i.Certificate != nil && (report == nil || report.List != servicesWanted(s, node).List ||
			slices.ContainsFunc(report.Grants, func(g rpc.GrantReport) bool { return g.Name == i.Name && g.Outdated }) ||
			slices.ContainsFunc(report.Units, func(u rpc.UnitReport) bool { return u.Unit == i.Reload }))
	})
}

// exposed queues the renewal of the authorities if the job has taken the candidate role from a
// node, which knows their keys. The renewal does not delay the job.
func (r *run) exposed(ctx context.Context, before, s *state.State) error {
	known := func(a state.GrantAuthority) bool { return a.Known }
	if !slices.ContainsFunc(s.Grants.Authorities, known) || before != nil && before.Grants != nil && slices.ContainsFunc(before.Grants.Authorities, known) {
		return nil
	}
	op, err := RenewAuthorities()
	if err != nil || s.HasJob(op.Summary) {
		return err
	}
	if _, err := r.c.Change(ctx, state.KindJobSubmit, state.SubmitOp(op), r.job.Actor, r.job.RequestID); err != nil {
		return err
	}
	r.say(" - INFO: A former master candidate knows the keys of the authorities for services. The next job replaces them, and says when the former ones leave ca.pem")
	if slices.ContainsFunc(s.Grants.Values, func(v state.GrantValue) bool { return v.Kind == state.ValueSecret }) {
		r.say(" - INFO: It also knows the secrets for services. If somebody may misuse them, set others. This shows their names: gnt-cluster secret list")
	}
	return nil
}
