package command

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/finding"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/adopt"
)

var originTexts = map[ganeti.KeyOrigin]string{
	ganeti.KeyListed:         "in ganeti_pub_keys",
	ganeti.KeyOnNode:         "a key of root on a node",
	ganeti.KeyRetired:        "retired earlier",
	ganeti.KeyNamedAfterNode: "named after a node",
	"":                       "the key of another line that goes",
}

// showAdoptionPlan prints the plan in human-readable form. With --json, it prints to standard error
// instead, and only if a confirmation prompt follows (asks is true).
func (a *app) showAdoptionPlan(p adopt.Plan, asks, dryRun bool) {
	w := a.Out
	if a.asJSON {
		w = a.Err
		if !asks {
			return
		}
	}

	if p.Mode == cluster.GanetiFull && (dryRun || len(p.Steps)+len(p.Problems) > 0) {
		printKeyLines(w, p.Nodes)
	}
	for _, note := range p.Notes {
		printLine(w, "Note: %s", []any{note})
	}
	for _, warning := range p.Warnings {
		printLine(w, "WARNING: %s", []any{warning})
	}

	switch {
	case len(p.Problems) > 0:
	case len(p.Steps) == 0:
		fmt.Fprintln(w, "All checks have passed, and nothing is left to change.")
	case asks || dryRun:
		fmt.Fprintln(w, "All checks have passed. The steps are:")
		for i, step := range p.Steps {
			printLine(w, "  %2d. %s", []any{i + 1, step})
		}
	}
}

func printKeyLines(w io.Writer, nodes []adopt.NodePlan) {
	for _, n := range nodes {
		if len(n.Retire)+len(n.Keep) > 0 {
			printLine(w, "root's authorized keys on %s:", []any{n.Name})
		}
		for _, line := range n.Retire {
			printLine(w, "  goes   %s (%s)", []any{formatKeyLine(line.KeyLine), originTexts[line.Origin]})
		}
		for _, line := range n.Keep {
			printLine(w, "  stays  %s", []any{formatKeyLine(line)})
		}
	}
}

func formatKeyLine(line ganeti.KeyLine) string {
	text := strings.TrimSpace(fmt.Sprintf("%s %s %s", line.Type, line.Fingerprint, line.Comment))
	if line.HasOptions {
		text += ", with options"
	}
	if line.File != "" && !strings.HasSuffix(line.File, "/.ssh/authorized_keys") {
		text += ", in " + line.File
	}
	return text
}

func (a *app) printProblems(problems []adopt.Problem) {
	var list finding.List
	for _, p := range problems {
		list = append(list, p.AsFinding())
	}
	printFindings(a.Err, finding.Reader{}, list)
}

func (a *app) announceStep(text string) {
	if !a.asJSON {
		a.printData("* %s", text)
	}
}

func (a *app) showAdoptionResult(r adopt.Result) {
	for _, text := range r.Warnings {
		a.printWarning("  - WARNING: %s", text)
	}
	for _, text := range r.Open {
		a.printWarning("  - OPEN: %s", text)
	}

	if file := filepath.Join(a.layout.StateDir(), "recovery-"+r.UUID.String()+".age"); len(r.Steps) > 0 && atomicfile.Exists(file) {
		a.printWarning("The encrypted recovery key is in %s. Keep a copy outside the cluster.", file)
	}

	switch {
	case a.asJSON:
		return
	case r.DemotionEndsSSH:
		a.printData(fullPromise+fullLimits, r.Cluster, formatLease(r.SSHLeaseSeconds))
	case r.Mode == cluster.GanetiFull:
		a.printData(noPromise+fullLimits, r.Cluster, formatLease(r.SSHLeaseSeconds))
	default:
		a.printData(peopleOnlyPromise, r.Cluster)
	}

	for _, line := range r.Advice {
		a.printData("%s", line)
	}
}

const fullPromise = `Rolekey's cluster %s has taken over root's SSH keys and host keys from Ganeti.
While Rolekey has a majority without that node, a node that Ganeti demotes loses SSH access,
running sessions and grants on all reachable nodes before Ganeti's command returns,
unless it has a key that its ssh does not offer to every node. No more is promised:`

const noPromise = `Ganeti's ssh uses the keys of Rolekey's cluster %s, but a node that Ganeti
demotes may stay root on other nodes with a key of its own; see rolekey ganeti status. Also:`

const fullLimits = `
  - Ganeti's own RPC still makes each of its candidates root on all nodes.
  - Whoever can promote a node in Ganeti gets all of Rolekey's secrets.
  - Ganeti's shared secrets stay on all nodes, so nobody can be root on only some.
  - Ganeti's ssh can stop when Rolekey has had no majority for half its SSH lease of %s.
    With a person's key, rolekey ganeti release gives Ganeti its keys back even then.`

const peopleOnlyPromise = `Rolekey's cluster %s manages people and grants beside Ganeti, and its timer
copies Ganeti's roles. No more is promised:
  - Ganeti keeps its SSH keys and host keys; its ssh and its RPC make each candidate root on all nodes.
  - Whoever can promote a node in Ganeti gets all of Rolekey's secrets.
  - Ganeti's shared secrets stay on all nodes, so nobody can be root on only some.`

func formatLease(seconds uint32) string {
	const day = 24 * 60 * 60
	if seconds%day == 0 && seconds > day {
		return fmt.Sprintf("%d days", seconds/day)
	}
	return (time.Duration(seconds) * time.Second).String()
}
