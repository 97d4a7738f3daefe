package rolesync

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/tools/ganeti"
)

// This file builds tasks. A task is a line of output that tells the administrator what to do in Rolekey
// after a change in Ganeti.

// needsAttention reports whether the finding f should be shown to the administrator as a task. Warnings and
// errors are shown, except where the cases below decide otherwise.
func (r *run) needsAttention(f finding.Finding) bool {
	switch f.Code {
	case "reload-by-hand": // shown even if it is only a notice
		return true
	case "node-unconfirmed": // these nodes are already reported through JobEnd.Late
		return false
	case "remaining-can-only-expire", "remaining-known-root":
		// This access expires on its own, or is covered by the finding about the CA rotation.
		return false
	case "remaining-removed-machine":
		// "rolekey cluster status" shows this as a notice, and a removed machine is not expected to
		// apply changes.
		return false
	case "remaining-unreachable", "remaining-offline", "hooks-not-run", "revoked-accepted", "certificates-kept":
		nodes := f.ListNames(finding.KindNode)
		return len(nodes) == 0 || f.Omitted > 0 || len(selectOnline(r, nodes)) > 0
	case "roots-rotating":
		// Show a CA rotation only if it is stuck. Only then does one of its subjects have a Detail.
		return slices.ContainsFunc(f.Subjects, func(s finding.Subject) bool { return s.Detail != "" })
	}
	return f.Severity != finding.OK && f.Severity != finding.Busy
}

// selectTasks returns the findings that need the administrator's attention. The parameter late
// lists the nodes that reportJobs already reports as lagging. A finding about unreachable nodes is
// dropped if it mentions only those nodes.
func (r *run) selectTasks(list finding.List, late []cluster.Name) (tasks finding.List) {
	isUnnamed := func(node string) bool { return !slices.Contains(late, cluster.Name(node)) }
	for _, f := range list {
		isNamed := f.Code == "remaining-unreachable" && len(late) > 0 && !slices.ContainsFunc(f.ListNames(finding.KindNode), isUnnamed)
		if !isNamed && r.needsAttention(f) {
			tasks = append(tasks, f)
		}
	}
	return tasks
}

// addTasks adds each finding to r.Tasks as one line. It rewrites commands such as "gnt-cluster" to
// "rolekey cluster", because in Ganeti's output the gnt-* names would mean Ganeti's own programs. A name
// with a path, such as /usr/sbin/gnt-node, does mean Ganeti's program, and is kept.
func (r *run) addTasks(list finding.List) {
	reader := describeReader(r.cfg, r.view)
	for _, f := range list {
		f.Remedies = reader.PlaceRemedies(f.Remedies)
		r.addTask(finding.ExpandCommandNames(FormatFinding(f)))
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

// ListNodeTasks returns instructions for the administrator about a node that Ganeti has just modified
// or added. They cover what sync does not do itself: it does not copy the offline flag, and does not
// undo a demotion or drain that the administrator made in Rolekey.
func ListNodeTasks(cfg ganeti.Config, v View, name cluster.Name) []string {
	formatModify := func(option string) string {
		return FormatCommand(cfg, v, "rolekey node modify "+option+" "+string(name))
	}

	n, listed := findNode(cfg, name)
	switch m := v.FindMember(name); {
	case !listed || !m.Joined:
	case isActiveCandidate(n) && !m.Candidate && ExplainBlock(v, m) != "":
		return []string{newBlockedIssue(v, m).Text}
	case m.Offline && !n.Offline:
		return []string{fmt.Sprintf("%s is still offline in Rolekey, and gets no grants; if it is repaired: %s", name, formatModify("--offline=no"))}
	case m.Drained && !n.Drained && !n.Offline:
		return []string{fmt.Sprintf("%s is still drained in Rolekey; if its maintenance is over: %s", name, formatModify("--drained=no"))}
	case n.Offline && !m.Offline:
		return []string{
			fmt.Sprintf("%s is not offline in Rolekey, so it keeps its certificates, "+
				"and rotations wait for it; if it stays down: %s", name, formatModify("--offline=yes")),
		}
	}
	return nil
}
