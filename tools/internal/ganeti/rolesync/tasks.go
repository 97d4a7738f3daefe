package rolesync

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/tools/internal/ganeti"
)

// A task is one line that says what root has to do in Rolekey after a change in Ganeti.

// needsRoot reports whether a finding is passed on. Every warning and error is, with these exceptions.
func (r *run) needsRoot(f finding.Finding) bool {
	switch f.Code {
	case "reload-by-hand": // also as a notice
		return true
	case "node-unconfirmed": // JobEnd.Late has these nodes
		return false
	case "remaining-can-only-expire", "remaining-known-root": // they end by themselves, or the rotation has its own finding
		return false
	case "remaining-removed-machine": // the status has it as a notice, and nothing is expected of such a machine
		return false
	case "remaining-unreachable", "remaining-offline", "hooks-not-run", "revoked-accepted", "certificates-kept":
		nodes := f.ListNames(finding.KindNode)
		return len(nodes) == 0 || f.Omitted > 0 || len(selectOnline(r, nodes)) > 0
	case "roots-rotating": // only a rotation that is stuck has a detail
		return slices.ContainsFunc(f.Subjects, func(s finding.Subject) bool { return s.Detail != "" })
	}
	return f.Severity != finding.OK && f.Severity != finding.Busy
}

// selectTasks returns the findings that need root. It omits that the late nodes do not answer, because
// reportJobs names these nodes.
func (r *run) selectTasks(list finding.List, late []cluster.Name) (tasks finding.List) {
	isUnnamed := func(node string) bool { return !slices.Contains(late, cluster.Name(node)) }
	for _, f := range list {
		isNamed := f.Code == "remaining-unreachable" && len(late) > 0 && !slices.ContainsFunc(f.ListNames(finding.KindNode), isUnnamed)
		if !isNamed && r.needsRoot(f) {
			tasks = append(tasks, f)
		}
	}
	return tasks
}

// addTasks records findings as tasks. In Ganeti's output, gnt-cluster would mean Ganeti's program.
func (r *run) addTasks(list finding.List) {
	rename := strings.NewReplacer("gnt-cluster ", "rolekey cluster ", "gnt-node ", "rolekey node ", "gnt-job ", "rolekey job ")
	for _, f := range list {
		r.addTask(rename.Replace(FormatFinding(f)))
	}
}

func (r *run) addTask(text string) {
	if !slices.Contains(r.Tasks, text) {
		r.Tasks = append(r.Tasks, text)
	}
}

// FormatFinding returns a finding with its details and remedies as one line.
func FormatFinding(f finding.Finding) string {
	text := f.Summarize()
	if details := f.ListDetails(); len(details) > 0 {
		text += " (" + strings.Join(details, "; ") + ")"
	}
	if len(f.Remedies) > 0 {
		text += "; " + textform.FormatRemedies(f.Remedies)
	}
	return text
}

// ListNodeTasks returns the tasks for a node that Ganeti has just modified or added. Sync does not copy
// the offline flag, and ends no hold.
func ListNodeTasks(cfg ganeti.Config, v View, name cluster.Name) []string {
	n, listed := findNode(cfg, name)
	switch m := v.FindMember(name); {
	case !listed || !m.Joined:
	case isActiveCandidate(n) && !m.Candidate && ExplainBlock(v, m) != "":
		return []string{newBlockedIssue(v, m).Text}
	case m.Offline && !n.Offline:
		return []string{fmt.Sprintf("%s is still offline in Rolekey, and gets no grants; if it is repaired: rolekey node modify --offline=no %[1]s", name)}
	case m.Drained && !n.Drained && !n.Offline:
		return []string{fmt.Sprintf("%s is still drained in Rolekey; if its maintenance is over: rolekey node modify --drained=no %[1]s", name)}
	case n.Offline && !m.Offline:
		return []string{
			fmt.Sprintf("%s is not offline in Rolekey, so it keeps its certificates, "+
				"and rotations wait for it; if it stays down: rolekey node modify --offline=yes %[1]s", name),
		}
	}
	return nil
}
