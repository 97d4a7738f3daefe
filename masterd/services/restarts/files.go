package restarts

import (
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// FilesStatus indicates whether a node has the current files of a grant. The remote API uses the same
// string values.
type FilesStatus string

// The states of a grant's files.
const (
	FilesOK       FilesStatus = "ok"
	FilesMissing  FilesStatus = "missing"
	FilesOutdated FilesStatus = "outdated"
	FilesProblem  FilesStatus = "problem"
)

// Files is a node's report on the files of one grant, with the result of comparing it to the cluster
// state.
type Files struct {
	rpc.GrantReport
	Item   *grants.Item // nil if the node should not have the grant
	Status FilesStatus
}

// CompareFiles compares node n's report with the grants that s assigns to n. It returns one entry for
// each assigned grant, followed by the grants that n has but should not. Both gnt-cluster grants status
// and the cluster status show the result.
func CompareFiles(s *state.State, n *state.Node, report *rpc.GrantsReport, now time.Time) (out []Files) {
	list := s.GrantsOf(n.UUID)
	entry := s.Roster().Node(n.UUID)
	// check.List normally shows whether the node has applied its current grants. A problem with a
	// single grant keeps the node from updating that digest, however. In that case, rely on each
	// grant's own Outdated flag.
	hasProblem := slices.ContainsFunc(report.Grants, func(g rpc.GrantReport) bool { return g.Problem != "" })
	follows := entry != nil && (report.List == entry.Grants || hasProblem)
	trusts := report.Trust == s.Roster().Settings().Grants

	left := slices.Clone(report.Grants)
	for _, item := range list.Items {
		g := rpc.GrantReport{Name: item.Name, Missing: true}
		if i := slices.IndexFunc(left, func(g rpc.GrantReport) bool { return g.Name == item.Name }); i >= 0 {
			g = left[i]
			left = slices.Delete(left, i, i+1)
		}

		// Also compare the digest of the secret or file. After a cluster recovery, a node may be
		// keeping its files unchanged. Such a node uses a different list of grants, and so does not
		// notice that its files are outdated.
		g.Outdated = g.Outdated || (!g.Value.IsZero() && g.Value != item.Value)
		isCurrent := follows && !g.Outdated && g.Problem == "" && n.HeldGrants.IsZero()
		if err := CheckDates(s.Grants, item, g.Ends, now); err != nil && isCurrent {
			g.Problem = err.Error()
		}
		out = append(out, judgeFiles(item, g, follows, trusts))
	}

	for _, g := range left {
		if !g.Missing && n.HeldGrants.IsZero() {
			g.Problem = "the node should no longer have it"
			out = append(out, Files{GrantReport: g, Status: FilesOutdated})
		}
	}
	return out
}

// judgeFiles derives the status of a grant's files from the node's report g. The two booleans say
// whether the node has applied the current grants, and whether the node has the current revocation
// lists.
func judgeFiles(item *grants.Item, g rpc.GrantReport, follows, trusts bool) Files {
	f := Files{GrantReport: g, Item: item, Status: FilesOK}
	switch {
	case g.Missing:
		f.Status = FilesMissing
	case g.Problem != "":
		f.Status = FilesProblem
	case g.Outdated || !follows:
		f.Status = FilesOutdated
	case item.Authority() != "" && !trusts:
		f.Status = FilesOutdated
		f.Problem = "the node does not have the newest list of revoked certificates"
	}
	return f
}
