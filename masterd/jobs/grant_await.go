package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// The engine calls awaitServices at the end of each job, to wait until the services on the nodes have
// applied the job's changes. This ensures that a node that loses a role also loses its certificates
// before the job succeeds, without each operation having to take care of it.

// mustServicesFollow reports whether the job guarantees, on success, that the services on the nodes
// have applied its result.
func mustServicesFollow(r *engine.Run) bool {
	return !r.DryRun && ops.HasTrait(r.Job, ops.InForce|ops.ServicesFollow)
}

// listAffectedNodes returns the nodes whose services are affected by the changes between the two
// states. If the first state is nil, it returns all online nodes.
func listAffectedNodes(before, after *state.State) (nodes []*state.Node) {
	for _, n := range after.SortedNodes() {
		if before == nil {
			if !n.Flags.Offline {
				nodes = append(nodes, n)
			}
			continue
		}

		was, is := makeGrantsRequest(before, n.UUID), makeGrantsRequest(after, n.UUID)
		if was.List != is.List || (was.Trust != is.Trust && !is.List.IsZero()) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// awaitServices waits until the nodes have removed the files of revoked grants and have the newest
// certificate revocation lists. It reports the nodes that are still out of date. The parameter
// failed is the job's error, or nil. awaitServices waits even if the job has failed, because the job
// may have committed changes.
func awaitServices(ctx context.Context, r *engine.Run, failed error) {
	before := r.Began
	s := r.State()
	changed := true
	if s.Grants == nil && (before == nil || before.Grants == nil) {
		return
	}

	warnOfWithheld(r, before, s)
	warnOfUnpublished(r, before, s)

	if before != nil && failed == nil && mustServicesFollow(r) && before.Head().Version == s.Head().Version {
		// This job produced no new map, but an earlier job may not have reached all nodes, so check all
		// that have not confirmed their grants.
		before = nil
		changed = false
	}
	nodes := slices.DeleteFunc(listAffectedNodes(before, s), func(n *state.Node) bool { return string(n.Name) == r.Rejoining })
	g := newServicesWait(r, false, servicesTimeout)
	if len(nodes) == 0 {
		return
	}

	g.awaitNodes(ctx, slices.DeleteFunc(slices.Clone(nodes), func(n *state.Node) bool { return !changed && g.hasConfirmed(n) }))
	if ctx.Err() == nil {
		g.reportMissed(nodes)
		g.warnOfAccepting(before)
		if changed {
			revoked := findRevokedExpiry(before, g.State()).After(g.Now())
			g.reportManual(revoked)
			g.reportUnits(revoked)
		}
	}
}

// warnOfUnpublished reports the nodes that keep accepting the certificates revoked by this job. After a
// cluster recovery, the recovered state may be older than the CA data on the nodes. The master then
// publishes no revocation lists, so the nodes do not learn of the revocation.
func warnOfUnpublished(r *engine.Run, before, s *state.State) {
	until := findRevokedExpiry(before, s)
	now := r.Now()
	if s.Grants == nil || s.Grants.Held.IsZero() || !mustServicesFollow(r) || !until.After(now) {
		return
	}

	list := slices.Clone(r.ListUnreachable())
	for _, id := range rotation.ListHolders(s) {
		list = addUnreachable(r, list, s.Node(id), "its services keep the revocation lists from before the recovery", nil)
	}
	r.RecordLateServices(list)

	r.Report(finding.Finding{
		Code:     "revocations-held",
		Text:     "since the recovery, no revocation reaches the services, so they accept the revoked certificates",
		Until:    &until,
		Advisory: true,
		Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster renew-crypto --new-service-authorities --now").
			WithCondition("to replace the authorities, which interrupts the services")},
	})
}

// reportManual reports the services that the administrator must reload by hand. Their nodes run without
// systemd, for example in containers. The job does not wait for these reloads. The parameter
// revoked is true if the job has revoked certificates; the finding is then a warning.
func (g *servicesWait) reportManual(revoked bool) {
	var manual []string
	for _, n := range g.State().SortedNodes() {
		if report := g.reports[n.UUID]; report != nil {
			for _, u := range report.Units {
				if u.Manual {
					manual = append(manual, nameService(u.Unit, n))
				}
			}
		}
	}

	f := finding.Finding{Code: "reload-by-hand", Severity: finding.OK, Text: "reload these services yourself, because their nodes do not run systemd"}
	if revoked {
		f.Severity = finding.Warning
		f.Text += "; until then they accept the revoked certificates"
	}
	reportServices(g.Run, manual, f)
}

// reportMissed adds the nodes whose services have not applied the change to the job's list of
// unreachable nodes. Offline nodes get at most a warning instead.
func (g *servicesWait) reportMissed(nodes []*state.Node) {
	list := slices.Clone(g.ListUnreachable())
	var missed []string
	asked := 0
	for _, n := range nodes {
		why, open := g.missed[n.UUID]
		until := findLastExpiry(n, g.Now())
		if n.Flags.Offline {
			if open && until != nil {
				g.Report(finding.Finding{
					Code:     "certificates-kept",
					Subjects: finding.AboutNode(n.Name, ""),
					Until:    until,
					Advisory: true,
					Text:     "is offline and has not confirmed that its services lost their certificates",
				})
			}
			continue
		}

		asked++
		if !open {
			continue
		}
		text := strings.Join(why, "; ")
		missed = append(missed, string(n.Name)) // only the name; the reason goes into the list of unreachable nodes
		list = addUnreachable(g.Run, list, n, text, until)
		g.reportLostFiles(n)
	}

	if asked > 0 {
		g.AddPhaseProgress("services", asked, missed)
	}
	if len(missed) > 0 {
		g.RecordLateServices(list)
	}
}

// addUnreachable adds or updates n's entry in the given list, to record that n's services are out of
// date. The parameter why is the reason, and is empty if the node does not respond. The parameter
// until is the expiry of the node's service certificates.
func addUnreachable(r *engine.Run, list []state.Unreachable, n *state.Node, why string, until *time.Time) []state.Unreachable {
	at := slices.IndexFunc(list, func(u state.Unreachable) bool { return u.Node == string(n.Name) })
	if at < 0 {
		at = len(list)
		list = append(list, r.Master.DescribeTrust(n, why != ""))
	}

	list[at].GrantsUntil = until
	if list[at].Answer == "" {
		list[at].Answer = safetext.Shorten(why, state.MaxAnswer)
	}
	return list
}

// findLastExpiry returns the latest expiry time of the service certificates issued to n, or nil if none
// of them is still valid.
func findLastExpiry(n *state.Node, now time.Time) *time.Time {
	if n.Issued == nil {
		return nil
	}

	var last time.Time
	for _, span := range n.Issued.Live {
		if span.Until.After(last) {
			last = span.Until
		}
	}

	if !last.After(now) {
		return nil
	}
	return &last
}

// warnOfAccepting warns that services on the nodes that missed the change may accept the certificates
// that the job revoked, and states until when.
func (g *servicesWait) warnOfAccepting(before *state.State) {
	if len(g.missed) == 0 {
		return
	}

	until := findRevokedExpiry(before, g.State())
	if !until.After(g.Now()) {
		return
	}

	var names []string
	for id := range g.missed {
		names = append(names, string(g.NameNode(id)))
	}
	slices.Sort(names)

	g.Report(finding.Finding{
		Code:     "revoked-accepted",
		Subjects: finding.About(finding.KindNode, names...),
		Until:    &until,
		Advisory: true,
		Text:     "until they follow, services on these nodes accept the revoked certificates",
	})
}

// findRevokedExpiry returns the latest expiry time of the certificates that were revoked between the
// two states, or the zero time if there are none. If the first state is nil, it considers all revoked
// certificates. Otherwise it ignores a CA whose revocations only follow from new names or addresses.
func findRevokedExpiry(before, after *state.State) (last time.Time) {
	if after.Grants == nil {
		return last
	}

	for _, a := range after.Grants.Authorities {
		var known []state.Revoked
		if before != nil {
			if old := before.Grants.Authority(a.Name); old != nil {
				if a.HasOnlyRoutineSince(old) {
					continue
				}
				known = old.Revoked
			}
		}

		for _, r := range a.Revoked {
			if !r.Until.After(last) {
				continue
			}
			if _, also := slices.BinarySearchFunc(known, r, compareSerials); !also {
				last = r.Until
			}
		}
	}
	return last
}

// compareSerials compares by serial number, which is how the lists of revoked certificates are sorted.
func compareSerials(a, b state.Revoked) int { return slices.Compare(a.Serial[:], b.Serial[:]) }

// warnOfWithheld warns about withheld grants. If a node is changed over the remote API, the resulting
// grants are withheld until the administrator confirms them. The warning is repeated when root on the
// master later changes that node, because root's change does not confirm the earlier remote change.
func warnOfWithheld(r *engine.Run, before, s *state.State) {
	for _, n := range s.SortedNodes() {
		names, renamed := s.Withheld(n.UUID)
		if len(names) == 0 && !renamed {
			continue
		}

		changesNode := func(op opcode.Request) bool {
			return op.NodeRef() != "" && !op.TakesRole() && s.Find(op.NodeRef()) == n
		}
		if !r.IsRemoteJob() && !r.Job.HasOp(changesNode) {
			continue
		}
		if r.IsRemoteJob() && before != nil {
			if was, also := before.Withheld(n.UUID); slices.Equal(was, names) && also == renamed {
				continue
			}
		}
		var what []string
		if len(names) > 0 {
			what = append(what, "grants "+strings.Join(names, ", "))
		}
		if renamed {
			what = append(what, "its new name and addresses in certificates")
		}
		r.ReportWarning("grants-withheld", finding.AboutNode(n.Name, strings.Join(what, "; ")), "gets this only after root on the master has confirmed it",
			finding.RunOnNode(s.NameOf(s.Master), "gnt-cluster grants confirm "+string(n.Name)).WithCondition("if the change is intended"))
	}
}
