package health

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// openFinding is an error or warning of verify that has not been checked again.
type openFinding struct {
	finding.Finding
	needsFailingLogins bool // only verify --failing-logins repeats the check
	isOffline          bool // the check cannot be repeated until a node is set online
}

// listOpen returns the open findings in r, except those whose checks do not apply to s any more.
func listOpen(r *state.VerifyResult, s *state.State) (open []openFinding) {
	if r.Open == nil {
		return listUnattributed(r, s)
	}

	for _, e := range r.Open {
		if !IsApplicable(e, s) {
			continue
		}

		f := openFinding{Finding: e.Finding, needsFailingLogins: e.Check.NeedsFailingLogins()}
		if n := s.FindMember(e.Node); n != nil {
			f.Finding = renameNode(f.Finding, n.Name)
			f.isOffline = n.Flags.Offline
		}
		open = append(open, f)
	}
	return open
}

// listUnattributed is listOpen for a job that ended below feature level state.LevelOpenFindings. It returns
// the job's own findings, except for the errors that it has repaired or queued a repair for.
func listUnattributed(r *state.VerifyResult, s *state.State) (open []openFinding) {
	members := map[string]*state.Node{} // the value is nil for a node that has left
	for _, was := range r.Nodes {
		members[string(was.Name)] = findMember(s, was)
	}
	hasLeft := func(name string) bool {
		n, isKnown := members[name]
		return isKnown && n == nil
	}
	mayBeOnline := func(name string) bool { return members[name] == nil || !members[name].Flags.Offline }

	for _, f := range r.Findings {
		names := f.ListNames(finding.KindNode)
		namesAll := len(names) > 0 && f.Omitted == 0
		names = slices.DeleteFunc(names, hasLeft)

		isRepaired := r.OK && f.Severity == finding.Error
		isOver := namesAll && len(names) == 0
		if f.Severity.Rank() > finding.Busy.Rank() && !isRepaired && !isOver {
			open = append(open, openFinding{Finding: f, isOffline: namesAll && !slices.ContainsFunc(names, mayBeOnline)})
		}
	}
	return open
}

// renameNode returns f with the given name for the node that is its first subject, if it has one.
func renameNode(f finding.Finding, name cluster.Name) finding.Finding {
	if len(f.Subjects) == 0 || f.Subjects[0].Kind != finding.KindNode {
		return f
	}

	f.Remedies = slices.Clone(f.Remedies)
	for i, r := range f.Remedies {
		if r.Node == f.Subjects[0].Name {
			f.Remedies[i].Node = string(name)
		}
	}

	f.Subjects = slices.Clone(f.Subjects)
	f.Subjects[0].Name = string(name)
	return f
}

// describeOpen groups the open findings by cause, and adds the command that repeats each check. A finding
// about an offline node is at most a warning.
func describeOpen(open []openFinding) finding.List {
	type cause struct {
		code     finding.Code
		severity finding.Severity
		text     string
	}
	needsFailingLogins := map[cause]bool{}
	hasOnlineNode := map[cause]bool{}

	var list finding.List
	for _, f := range open {
		f.Text += " (last verify)"
		if f.isOffline && f.Severity == finding.Error {
			f.Severity = finding.Warning
		}
		list = append(list, f.Finding)

		c := cause{f.Code, f.Severity, f.Text}
		needsFailingLogins[c] = needsFailingLogins[c] || f.needsFailingLogins
		hasOnlineNode[c] = hasOnlineNode[c] || !f.isOffline
	}

	list = groupFindings(list)
	for i, f := range list {
		c := cause{f.Code, f.Severity, f.Text}
		again := finding.RunInCluster("gnt-cluster verify").WithCondition("to check again")
		if needsFailingLogins[c] {
			again.Command += " --failing-logins"
		}
		if !hasOnlineNode[c] {
			again.Condition += " when the node is online"
		}
		list[i].Remedies = append(slices.Clip(f.Remedies), again)
	}
	return list
}
