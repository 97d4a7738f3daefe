package grantops

import (
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Each job ends here: SettleGrants waits until the services of the nodes follow what the job
// changed. So whoever loses a role also loses certificates before the job succeeds, and no
// operation can forget that.

// mustServicesFollow reports whether the success of a job means that its result is in force.
func mustServicesFollow(r *engine.Run) bool {
	return !r.DryRun && ops.HasTrait(r.Job, ops.InForce|ops.ServicesFollow)
}

// listNodesBehind returns the nodes whose services must follow the changes between two states.
// If before is nil, these are all nodes that are not offline.
func listNodesBehind(before, after *state.State) (nodes []*state.Node) {
	for _, n := range after.SortedNodes() {
		if before == nil {
			if !n.Flags.Offline {
				nodes = append(nodes, n)
			}
			continue
		}
		was, is := MakeSettleRequest(before, n.UUID), MakeSettleRequest(after, n.UUID)
		if was.List != is.List || (was.Trust != is.Trust && !is.List.IsZero()) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// SettleGrants waits until the nodes have removed the files of grants that they lost, and have
// the newest lists of revoked certificates. It names those that have not. A job that failed
// may have changed something, too.
func SettleGrants(ctx context.Context, r *engine.Run, failed error) {
	before := r.Began
	s := r.State()
	changed := true
	if s.Grants == nil && (before == nil || before.Grants == nil) {
		return
	}

	warnOfWithheld(r, before, s)
	warnOfUnpublished(r, before, s)

	if before != nil && failed == nil && mustServicesFollow(r) && before.Head().Version == s.Head().Version {
		before = nil // an earlier job may not have reached all nodes
		changed = false
	}
	nodes := slices.DeleteFunc(listNodesBehind(before, s), func(n *state.Node) bool { return string(n.Name) == r.Rejoining })
	g := newServicesWait(r, false, servicesLimit)
	if len(nodes) == 0 {
		return
	}

	g.awaitNodes(ctx, nodes)
	if ctx.Err() == nil {
		g.reportMissed(nodes)
		g.warnOfAccepting(before)
		if changed {
			revoked := FindRevokedExpiry(before, g.State()).After(g.Now())
			g.reportManual(revoked)
			g.reportUnits(revoked)
		}
	}
}

// warnOfUnpublished lists the nodes that accept certificates which the job has revoked, because a
// recovered state that is older than what they trust publishes no list.
func warnOfUnpublished(r *engine.Run, before, s *state.State) {
	until := FindRevokedExpiry(before, s)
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

// reportManual names the services that only root can reload, because their nodes do not run
// systemd, such as in containers. The job does not wait for them.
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

// reportMissed adds the nodes whose services do not follow to those that are unreachable.
func (g *servicesWait) reportMissed(nodes []*state.Node) {
	list := slices.Clone(g.ListUnreachable())
	var missed []string
	asked := 0
	for _, n := range nodes {
		why, open := g.missed[n.UUID]
		until := FindLastExpiry(n, g.Now())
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
		missed = append(missed, string(n.Name)) // the list of unreachable nodes says why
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

// addUnreachable adds a node whose services do not follow to a list, or says so in its entry.
// why is empty if the node does not answer.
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

// FindLastExpiry returns when the last certificate expires that a node got for its services; nil
// if it has none that is valid.
func FindLastExpiry(n *state.Node, now time.Time) *time.Time {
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

// warnOfAccepting says until when services may accept certificates that the job revoked.
func (g *servicesWait) warnOfAccepting(before *state.State) {
	if len(g.missed) == 0 {
		return
	}
	until := FindRevokedExpiry(before, g.State())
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

// FindRevokedExpiry returns when the last certificate expires by itself that was revoked between two
// states. If before is nil, all revoked certificates count.
func FindRevokedExpiry(before, after *state.State) (last time.Time) {
	if after.Grants == nil {
		return last
	}
	for _, a := range after.Grants.Authorities {
		var known []state.Revoked
		if before != nil {
			if old := before.Grants.Authority(a.Name); old != nil {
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

// compareSerials is the order of the lists of revoked certificates.
func compareSerials(a, b state.Revoked) int { return slices.Compare(a.Serial[:], b.Serial[:]) }

// warnOfWithheld names the grants that nodes get only after root has confirmed them, because
// somebody asked for the change over the remote API. Root's own job names them for the node that it
// changes, because it confirms no earlier change.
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
