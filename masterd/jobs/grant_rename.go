package jobs

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
)

// warnOfGrantsByName warns about the grants that node n loses or gains by getting the given new name. A
// rename does not update node:NAME selectors, because administrators maintain their own copy of the
// grants file.
func warnOfGrantsByName(r *engine.Run, n *state.Node, name cluster.Name) {
	s := r.State()
	if s.Grants == nil {
		return
	}

	online := n.Flags
	online.Offline = false // treat the node as online: it would lack the grants when it returns
	was := grants.FactsOf(n.Name, n.Addresses, online, n.Tags)
	is := grants.FactsOf(name, n.Addresses, online, n.Tags)

	if lost := listOnlyFor(s, &was, &is); lost != "" {
		r.ReportWarning("rename-loses-grants", finding.AboutNode(n.Name, lost), "with the new name, it loses these grants and their files",
			finding.RunInCluster("gnt-cluster grants edit").WithCondition("to keep them, add "+grants.ToNode+string(name)+" to them"))
	}
	if got := listOnlyFor(s, &is, &was); got != "" {
		r.ReportWarning("rename-gains-grants", finding.AboutNode(n.Name, got), "with the new name, it gets these grants")
	}

	warnOfUnissuable(r, s, n, name, &is)
}

// warnOfUnissuable warns about the grants that n keeps after being renamed, but whose certificates
// cannot be issued for the new name. The parameter "is" describes the node after the rename.
func warnOfUnissuable(r *engine.Run, s *state.State, n *state.Node, name cluster.Name, is *grants.Facts) {
	has := s.GrantsOf(n.UUID)
	renamed := &grants.List{Node: n.UUID, Name: name, Addresses: has.Addresses, Items: has.Items}
	for _, i := range has.Items {
		if err := s.CheckIssuable(renamed, i); err != nil && is.Selects(s.Grants.Config.Grant(i.Name).To) {
			r.ReportWarning("rename-stops-certificate", finding.AboutNode(n.Name, err.Error()),
				"with the new name, it gets no further certificate for grant "+i.Name)
		}
	}
}

// dryRunNarrowed says in a dry run which certificates lose a node's name or address if the state
// becomes next.
func dryRunNarrowed(r *engine.Run, next *state.State) {
	for _, n := range next.ListNarrowedSince(r.State(), r.Now()) {
		r.LogDryRun(fmt.Sprintf("list the earlier certificates of grant %s as a notice, and revoke them when the service uses the new one", n.Grant))
	}
}

// listOnlyFor returns the comma-separated names of the grants that select the node described by a, but
// not the node described by b.
func listOnlyFor(s *state.State, a, b *grants.Facts) string {
	var names []string
	for _, g := range s.Grants.Config.Grants {
		if a.Selects(g.To) && !b.Selects(g.To) {
			names = append(names, g.Name)
		}
	}
	return strings.Join(names, ", ")
}
