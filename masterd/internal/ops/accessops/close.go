package accessops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/rpc"
)

// stepClose carries out opcode.Closing.
const stepClose roles.StepKind = "close-access"

// closeLimit is how long the nodes have for each option.
const closeLimit = 30 * time.Second

// Limits of what a job's result tells of the nodes' replies.
const (
	maxItemsOfNode = 20
	maxItemText    = 400      // bytes
	maxItemBytes   = 16 << 10 // of one option, encoded
)

// closingOption is one option of opcode.Closing.
type closingOption struct {
	option string
	closes remaining.Reason
	order  func(ctx context.Context, node cluster.NodeID) (closingResult, error)
}

// closingResult is what one node has done for an option, or would do.
type closingResult struct {
	items    [][2]string // for the job's result
	done     int         // the number of items that are not skipped
	problems []string
}

// closeAccess carries out the options of an operation for revoked keys, and returns the results.
func closeAccess(ctx context.Context, r *engine.Run, op *adminRequest, lost []string) (results [][2]string) {
	if !op.closesAccess() {
		return nil
	}
	s := r.State()
	keys := listRevokedKeys(cmp.Or(op.former.planned, s), op.Name, lost, r.Now())
	var options []closingOption
	if op.UnmanagedToo { // first, so that no new session begins after the processes have ended
		options = append(options, closingOption{opcode.UnmanagedToo, remaining.UnmanagedLine, newLineDisabler(r.Master, s, keys, r.DryRun).disableLines})
	}
	if op.KillProcesses {
		options = append(options, closingOption{opcode.KillProcesses, remaining.LeftRunning, makeKillOrder(r.Master, keys, r.DryRun)})
	}
	for _, c := range options {
		results = append(results, [2]string{opcode.ResultOption, c.option})
		if len(keys.all) == 0 {
			r.ReportWarning("option-without-effect", finding.About(finding.KindPerson, op.Name),
				"--"+c.option+" does nothing, because the cluster knows no revoked SSH key")
			continue
		}
		results = append(results, closeOnNodes(ctx, r, c, op.Name, keys)...)
	}
	return results
}

// closeOnNodes carries out one option on all nodes that answer, and names the others that had
// the keys.
func closeOnNodes(ctx context.Context, r *engine.Run, c closingOption, person string, keys revokedKeys) [][2]string {
	var items [][][2]string
	var missed []string
	var open []finding.Subject
	total := 0
	order := func(ctx context.Context, node cluster.NodeID) (closingResult, error) {
		if len(keys.listOn(node)) == 0 {
			return closingResult{}, nil
		}
		return c.order(ctx, node)
	}

	r.NoteSkippedWork() // a node acts only on keys that its own map has revoked
	for _, a := range engine.AskNodes(ctx, r, closeLimit, order) {
		if a.Err != nil && !keys.wereOn(a.Node.UUID) {
			continue
		}
		if a.Err != nil || len(a.Reply.problems) > 0 {
			missed = append(missed, string(a.Node.Name))
			open = append(open, finding.AboutNode(a.Node.Name, explainMissed(a))...)
		} else if a.Reply.done == len(a.Reply.items) {
			dropFromPreview(r, a.Node.Name, c.closes)
		}
		items = append(items, labelItems(a.Node.Name, a.Reply.items))
		total += a.Reply.done
	}

	if len(missed) > 0 {
		r.Report(finding.Finding{
			Code:     "option-incomplete",
			Subjects: open,
			Text:     "--" + c.option + " is not complete",
			Remedies: []finding.Remedy{
				finding.GiveAdvice("repeat the command, because the cluster does not repeat --" + c.option + " automatically").
					WithCondition("when these nodes are reachable and healthy"),
			},
		})
	}

	auditClosing(r, c, person, total, missed)
	return limitItems(items)
}

// explainMissed says why a node has not carried out an option completely.
func explainMissed(a engine.Answer[closingResult]) string {
	why := strings.Join(a.Reply.problems, "; ")
	switch {
	case cluster.CodeOf(a.Err) == cluster.CodeNotFound:
		why = "its release does not have this option"
	case a.Err != nil:
		why = a.Err.Error()
	}
	return safetext.Shorten(safetext.Line(why), maxItemText)
}

// dropFromPreview removes from the list of a dry run what an option would close.
func dropFromPreview(r *engine.Run, node cluster.Name, reason remaining.Reason) {
	r.Preview = slices.DeleteFunc(r.Preview, func(e remaining.Entry) bool { return string(e.Node) == string(node) && e.Reason == reason })
}

func auditClosing(r *engine.Run, c closingOption, person string, total int, missed []string) {
	if r.DryRun {
		return
	}
	e := audit.Event{Act: audit.AccessClosed, Op: c.option, Target: person, After: audit.Values{"closed": strconv.Itoa(total)}}
	e.Caller = audit.Caller{Actor: r.Job.Actor, Person: r.Job.Person, RequestID: r.Job.RequestID}
	if len(missed) > 0 {
		e.Outcome = audit.Failed
		e.After["incomplete"] = strings.Join(engine.LimitNames(missed, engine.MaxNamed), ",")
	}
	r.Master.Audit(e)
}

// labelItems makes the items of a node printable, and puts its name before each.
func labelItems(node cluster.Name, items [][2]string) (labelled [][2]string) {
	for _, item := range items {
		labelled = append(labelled, [2]string{item[0], string(node) + ": " + safetext.Shorten(safetext.Line(item[1]), maxItemText)})
	}
	return labelled
}

// limitItems joins the items of all nodes. If they do not fit, each node gives the same number,
// and a last item counts the others.
func limitItems(byNode [][][2]string) [][2]string {
	all := slices.Concat(byNode...)
	kept := all
	for each := maxItemsOfNode; each > 0 && engine.MeasureJSON(kept) > maxItemBytes; each-- {
		kept = nil
		for _, items := range byNode {
			kept = append(kept, items[:min(each, len(items))]...)
		}
	}
	kept = kept[engine.FindTail(kept, len(kept), maxItemBytes, func(item [2]string) int { return engine.MeasureJSON(item) + len(`"",`) }):]
	if len(kept) < len(all) {
		kept = append(kept, [2]string{opcode.ResultNotShown, strconv.Itoa(len(all) - len(kept))})
	}
	return kept
}

// makeKillOrder returns the order that ends what sessions of the keys left running on a node.
func makeKillOrder(nodes engine.Nodes, keys revokedKeys, dry bool) func(context.Context, cluster.NodeID) (closingResult, error) {
	return func(ctx context.Context, node cluster.NodeID) (closingResult, error) {
		reply, err := nodes.KillLeftovers(ctx, node, rpc.KillLeftoversRequest{Keys: keys.listOn(node), DryRun: dry})
		c := closingResult{done: len(reply.Ended), problems: reply.Problems}
		for _, l := range reply.Ended {
			c.items = append(c.items, [2]string{opcode.ResultProcessesEnded, describeLeftover(l)})
		}
		return c, err
	}
}

func describeLeftover(l rpc.Leftover) string {
	var processes []string
	for _, p := range l.Processes {
		processes = append(processes, fmt.Sprintf("%s (%d)", p.Name, p.PID))
	}
	panes := ""
	if l.MayHavePanes() {
		panes = " (panes of its tmux may be a colleague's)"
	}
	return fmt.Sprintf("session %s%s, %d process(es): %s", l.Session, panes, len(processes), strings.Join(processes, ", "))
}
