package jobs

import (
	"slices"

	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
)

// warnOfLostFiles warns about the effect of the given command on unknown grant files. After a cluster
// recovery, nodes may have grant files that the state does not record. There is a warning if the
// command deletes or overwrites such files. There is also a warning if the command revokes a grant but
// the node keeps the files. No node is queried, so the check cannot delay a revocation.
func warnOfLostFiles(r *engine.Run, command func() (kind string, body any)) {
	s := r.State()
	if s.Head().Version.Epoch == 1 || !slices.ContainsFunc(s.SortedNodes(), s.HasUnknownFiles) {
		return
	}
	next := r.SimulateCommand(command())
	warnOfKeptFiles(r, s, next)
	for _, n := range s.ListLosingFiles(next) {
		r.ReportWarning("lost-files", finding.AboutNode(n.Name, "since the recovery, it may have the only copy of a newer secret, in /var/lib/rolekey/grants"),
			"deletes or overwrites the files of "+describeGrants(s.GrantsOf(n.UUID)))
	}
}

func warnOfKeptFiles(r *engine.Run, s, next *state.State) {
	for _, n := range next.SortedNodes() {
		old := s.Node(n.UUID)
		if next.KeepsRevokedFiles(n) && (!old.KeepsRevoked || len(next.GrantsOf(n.UUID).Items) < len(s.GrantsOf(n.UUID).Items)) {
			r.ReportWarning("files-kept", finding.AboutNode(n.Name, "since the recovery, it may have the only copy of a newer secret"),
				"keeps the files of all its grants, also of those that it loses",
				finding.RunInCluster("gnt-cluster grants confirm "+string(n.Name)).WithCondition("if you do not need them, to delete them"))
		}
	}
}

func describeGrants(l *grants.List) string {
	const unknown = "any grant that a newer map gave it"
	var names []string
	for _, item := range l.Items {
		names = append(names, item.Name)
	}
	if len(names) == 0 {
		return unknown
	}
	return "its grants " + safetext.JoinWithCount(names, engine.MaxNamed, ", ", ", %d more") + ", and of " + unknown
}
