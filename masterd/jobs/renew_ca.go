package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// renewCA replaces the cluster CA and the certificates of all nodes. It does not wait for an
// unreachable node. Instead it marks the node for a later renewal, and the previous CA stays trusted
// until the node is back, for at most RenewLimit.
func renewCA(ctx context.Context, r *engine.Run, left *checkpoint) error {
	since := left.Renew.Since
	if !isCANewer(r.State(), since, r.Now()) {
		if err := switchCA(ctx, r, left.Renew); err != nil {
			return err
		}
	}

	// Warn before renewing the nodes' certificates: API clients need the new CA even if the rest of the
	// job fails or is canceled.
	if len(r.State().RAPI.Cert) == 0 {
		warnOfWorkstations(ctx, r, "a certificate of the new authority")
	}

	g := &certRotation{Run: r, since: since, uncancelable: true}
	if err := g.runPasses(ctx); err != nil {
		return err
	}
	g.reportResult(left.Renew, "the cluster's CA, and the certificates")

	return retireCA(ctx, r)
}

// warnOfWorkstations warns about each client of the remote API that needs the cluster CA's
// certificate, and explains how to install it. change completes the sentence "the remote API has", and
// ends with that CA. The remedies in forProfiles are added for people, who may use a profile.
func warnOfWorkstations(ctx context.Context, r *engine.Run, change string, forProfiles ...finding.Remedy) {
	s := r.State()
	now := r.Now()
	text := "the remote API has " + change + ", which "

	const (
		file     = "NAME.pem"
		withFile = "with the file of --cert as " + file
	)
	master := string(s.NameOf(s.Master))
	source := pki.FindCASource() + " of " + master
	formatFetch := sync.OnceValue(func() string {
		// If the query fails, the suggested command uses the root account.
		own, _ := r.Master.Inspect(ctx, s.Master)
		return pki.FormatCAFetch(own.Readiness.GetAccountOrRoot(), master)
	})

	for _, c := range s.RAPI.Admins {
		switch a, about := s.Admin(c.Name), finding.About(finding.KindPerson, c.Name); {
		case !now.Before(c.NotAfter), a != nil && a.Expired(now):
		case a != nil && s.LogsIn(a, now):
			remedies := []finding.Remedy{finding.RunOnWorkstation(pki.FormatCertUpdate(file, formatFetch())).WithCondition(withFile)}
			r.ReportWarning("client-needs-ca", about, text+"workstations must fetch", append(remedies, forProfiles...)...)
		default:
			remedies := []finding.Remedy{
				finding.GiveAdvice("get " + source + " from an administrator"),
				finding.RunOnWorkstation(pki.FormatCertUpdate(file, "cat ca.pem")).WithCondition("then, " + withFile),
			}
			r.ReportWarning("client-needs-ca", about, text+"people without a login must be given", append(remedies, forProfiles...)...)
		}
	}

	for _, u := range s.RAPI.Users {
		r.ReportWarning("client-needs-ca", finding.About(finding.Kind(remaining.RAPIUser), u.Name), text+"clients refuse until they know it",
			finding.GiveAdvice("replace the client's CA certificate by the first one in "+source))
	}
}

// isCANewer reports whether the current cluster CA was created after since.
func isCANewer(s *state.State, since, now time.Time) bool {
	cert, err := pki.ParseCertDER(s.CA.Cert)
	return err == nil && !mustReplace(pki.IssuedAt(cert), since, now)
}

// switchCA creates the next cluster CA, waits for the reachable nodes to trust it, and then makes it
// the CA that issues certificates.
func switchCA(ctx context.Context, r *engine.Run, order *renewal) error {
	commit := func(c state.CAChange) error { return commitCAChange(ctx, r, c) }
	if err := dropKnownCA(ctx, r); err != nil {
		return err
	}

	if r.State().CA.Next == nil {
		if r.IsCanceling() {
			return engine.ErrCanceled
		}
		if len(r.State().CA.Old) > 0 { // an earlier CA rotation is still unfinished
			if err := finishCAChange(ctx, r, order); err != nil {
				return err
			}
		}

		next, err := makeCA(r, order.Since)
		if err != nil {
			return err
		}
		if err := commit(state.CAChange{Step: state.CAPrepare, Next: next}); err != nil {
			return err
		}
	}

	awaitTrust(ctx, r)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case r.IsCanceling():
		if err := commit(state.CAChange{Step: state.CAAbort}); err != nil {
			return err
		}
		return engine.ErrCanceled
	}
	return commit(state.CAChange{Step: state.CASwitch})
}

func commitCAChange(ctx context.Context, r *engine.Run, c state.CAChange) error {
	_, err := r.CommitPhase(ctx, state.KindCAChange, func(u *state.JobUpdate) any { c.Job = u; return c })
	return err
}

func makeCA(r *engine.Run, since time.Time) (*state.NextCA, error) {
	s := r.State()
	ca, err := pki.NewNextCA(s.Cluster.UUID, s.Cluster.Name, chooseIssueTime(since, r.Now()), s.CA.Cert)
	if err != nil {
		return nil, err
	}
	key, err := ca.MarshalKey()
	return &state.NextCA{Cert: ca.Cert.Raw, Key: key}, err
}

// awaitTrust waits, for at most certCallTimeout, until every reachable node trusts all root certificates of
// the cluster CA, including the next one.
func awaitTrust(ctx context.Context, r *engine.Run) {
	s := r.State()
	var want []cluster.Digest
	for _, der := range s.CA.Roots() {
		want = append(want, cluster.DigestOf(der))
	}

	g := &certRotation{Run: r, missed: map[cluster.NodeID]error{}}
	nodes := s.SortedNodes()
	g.callNodes(ctx, nodes, func(ctx context.Context, n *state.Node) error {
		reply, err := r.Master.CertPrepare(ctx, n.UUID, rpc.CertPrepareRequest{Incarnation: n.Incarnation})
		if err == nil && !slices.Equal(reply.Roots, want) {
			err = cluster.Errorf(cluster.CodeConflict, "it does not trust the authorities of the roster yet")
		}
		return err
	})

	g.reportPhase("trust in the next authority", len(nodes)-len(g.missed), nodes)
}

// finishCAChange completes an earlier rotation of the cluster CA. It normally returns an error if some
// nodes still need the previous CA.
//
// A renewal of keys that may have leaked is allowed to proceed anyway, by adding a third CA. Otherwise,
// in a cluster that was restored from a backup, the renewal could wait for nodes that no longer exist.
func finishCAChange(ctx context.Context, r *engine.Run, order *renewal) error {
	g := &certRotation{Run: r, uncancelable: true}
	if err := g.runPasses(ctx); err != nil {
		return err
	}
	if err := retireCA(ctx, r); err != nil {
		return err
	}

	s := r.State()
	if mayOverlap := order.Rotation.Exposed && s.HasRoomForCA(); len(s.CA.Old) > 0 && !mayOverlap {
		return fmt.Errorf("the previous authority is still trusted, because these nodes need it: "+
			"%s; bring them back, remove them or add them again", listNodesNeedingOldCA(r, s))
	}
	return nil
}

// retireCA makes the cluster stop trusting its previous CA. If any node still needs that CA, it only
// reports a warning.
func retireCA(ctx context.Context, r *engine.Run) error {
	s := r.State()
	if len(s.CA.Old) == 0 {
		return nil
	}
	if names := listNodesNeedingOldCA(r, s); len(names) > 0 {
		r.ReportWarning("former-ca-trusted", finding.About(finding.KindNode, names...),
			fmt.Sprintf("the previous authority stays trusted for at most %d days, until these nodes are renewed", RenewLimit/(24*time.Hour)))
		return nil
	}

	err := commitCAChange(ctx, r, state.CAChange{Step: state.CARetire})
	if err == nil {
		r.AddProgress("certificate authority: the previous one is retired")
	}
	return err
}

// listNodesNeedingOldCA returns the names of the nodes that still need the previous cluster CA.
func listNodesNeedingOldCA(r *engine.Run, s *state.State) (names []cluster.Name) {
	for _, n := range s.SortedNodes() {
		if needsOldCA(s, n, r.Now()) {
			names = append(names, n.Name)
		}
	}
	return names
}

func needsOldCA(s *state.State, n *state.Node, now time.Time) bool {
	if !n.RenewBefore.IsZero() && now.Sub(n.RenewBefore) > RenewLimit {
		return false
	}
	return len(listKindsDue(s, n, n.RenewBefore, now)) > 0 || !n.RenewBefore.IsZero() || len(listPendingCerts(n)) > 0
}

func planRenewDue(ctx context.Context, r *engine.Run, _ ops.NoRequest) (json.RawMessage, error) {
	if r.DryRun {
		r.LogDryRun("renew certificates that are due")
		return json.RawMessage("null"), nil
	}
	return r.Commit(ctx, r.NewCheckpoint(stepRenewDue), engine.UpdateOnly)
}

// stepRenewDue is the job step that renews the certificates and keys that are due. It is the only step
// of opcode.ClusterRenewDue.
const stepRenewDue roles.StepKind = "renew-due"

func renewDue(ctx context.Context, r *engine.Run) error {
	if r.State().CA.Next != nil {
		// Discard the next CA, which is left over from a canceled rotation.
		if err := commitCAChange(ctx, r, state.CAChange{Step: state.CAAbort}); err != nil {
			return err
		}
	}
	g := &certRotation{Run: r, uncancelable: true, postdated: r.Master.IsClockAgreed()}
	if err := g.runPasses(ctx); err != nil {
		return err
	}
	return errors.Join(renewMissedSigning(ctx, r), retireCA(ctx, r))
}
