package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A certificate is narrowed if a name, an organization or a use was taken from its grant. Revoking it at
// once would stop a service that still uses it. So it is listed until the service is confirmed to use a
// newer certificate, and is revoked then.

// routineQualifier keeps the entries that follow from a node's new name or address apart from the node's
// other entries.
const routineQualifier = "routine"

// listNarrowed returns the records of narrowed certificates that services may still accept.
func (a *assessment) listNarrowed() []state.NarrowedCertificates {
	return slices.DeleteFunc(slices.Clone(a.State.Grants.ListNarrowed()), func(n state.NarrowedCertificates) bool {
		return a.hasPassed(n.Until) || a.areAuthoritiesDropped(n.Roots)
	})
}

// addNarrowedCertificates adds an entry to out for each node and grant with narrowed certificates.
func (a *assessment) addNarrowedCertificates(out entries) {
	for _, n := range a.listNarrowed() {
		node := a.State.NameOf(n.Node)
		taken := safetext.JoinItems(grants.DescribeRights(n.Taken), maxNames, ", ")
		f := accessPath{
			entryKey: entryKey{
				holder:    remaining.Holder{Kind: remaining.Node, Name: string(node)},
				reason:    remaining.NarrowedCertificate,
				class:     remaining.Certificate,
				qualifier: n.Grant,
			},
			severity:   remaining.Listed,
			credential: remaining.Certificate,
			revocation: revocation{number: int64(n.Issue)},
			until:      n.Until,
			detail:     "the earlier certificates of grant " + n.Grant + " still have " + taken,
			remedies:   adviseOnNarrowed(node, a.State.GrantsOf(n.Node).Item(n.Grant)),
		}

		if n.IsRoutine {
			f.isNotice = true
		}
		out.add(f)
	}
}

// adviseOnNarrowed returns the remedies for the narrowed certificates of grant i on the named node.
func adviseOnNarrowed(node cluster.Name, i *grants.Item) []finding.Remedy {
	confirm := finding.RunInCluster("gnt-cluster grants status").WithCondition("to see what keeps the service from using the new one; they are revoked when it does")
	switch {
	case i.Check != "" || i.Restart != "":
	case i.Reload != "":
		confirm = finding.RunOnNode(node, "systemctl try-restart "+safetext.QuoteWord(i.Reload)).
			WithCondition("to have them revoked, " + restarts.RestartCondition)
	default:
		confirm = finding.RunInCluster("gnt-cluster grants edit").WithCondition("to have them revoked, give the grant a check or a unit, and restart the service")
	}
	return []finding.Remedy{confirm, adviseDismissal("or if no copy of the earlier keys exists")}
}

// findIssuesInUse returns the value of Services.Issues for r, the report of node id.
func findIssuesInUse(st *state.State, id cluster.NodeID, r *rpc.GrantsReport) map[string]uint64 {
	issues := map[string]uint64{}
	for _, i := range st.GrantsOf(id).Items {
		if st.Grants.FindNarrowed(id, i.Name) != nil {
			issues[i.Name] = restarts.Service{Node: st.Node(id), Item: i, Report: r}.FindIssueInUse()
		}
	}
	return issues
}

// listNodesWithNarrowed returns the nodes that may yet confirm that a service has stopped using a
// narrowed certificate. The result may contain duplicates.
func (a *assessment) listNodesWithNarrowed() (ids []cluster.NodeID) {
	for _, n := range a.listNarrowed() {
		if i := a.State.GrantsOf(n.Node).Item(n.Grant); i.Unit() != "" || i.Check != "" {
			ids = append(ids, n.Node)
		}
	}
	return ids
}

// PlanNarrowedRevocation returns the command that revokes the narrowed certificates whose services are
// confirmed to use a newer one. ok is false if there are none, or if the nodes would not get the
// revocation.
func PlanNarrowedRevocation(in Input) (c state.NarrowedRevoke, ok bool) {
	a := newAssessment(in)
	for _, n := range a.listNarrowed() {
		if issue := in.Nodes[n.Node].Services.Issues[n.Grant]; issue > n.Issue {
			c.Services = append(c.Services, state.ServiceIssue{Node: n.Node, Incarnation: in.State.Node(n.Node).Incarnation, Grant: n.Grant, Issue: issue})
		}
	}
	if len(c.Services) == 0 || in.State.Grants.CheckRevocable() != nil {
		return c, false
	}

	c.Trust = in.State.Roster().Settings().Grants
	c.Behind = a.listNodesBehind()
	return c, true
}

// listNodesBehind returns, by CA name, the sorted nodes with a service that may lack a revocation which
// is not routine.
func (a *assessment) listNodesBehind() map[string][]cluster.NodeID {
	behind := map[string][]cluster.NodeID{}
	for _, c := range a.listCRLReaders() {
		hasList := a.Nodes[c.node.UUID].Services.Numbers[c.authority.Name] == c.authority.Number
		isDone := hasList && a.judgeCRLReader(c) == restarts.LoadingDone
		if !isDone && !c.lacksOnlyRoutine() {
			behind[c.authority.Name] = append(behind[c.authority.Name], c.node.UUID)
		}
	}

	for name, nodes := range behind {
		slices.SortFunc(nodes, state.CompareID)
		behind[name] = slices.Compact(nodes)
	}
	return behind
}
