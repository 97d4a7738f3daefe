package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/rpc"
)

// stepClose is the step that carries out the options --unmanaged-too and --kill-processes
// (opcode.Closing).
const stepClose roles.StepKind = "close-access"

// closeTimeout is the timeout for the nodes to carry out one cleanup option, such as --kill-processes.
const closeTimeout = 30 * time.Second

// Limits on how much of the nodes' replies is included in a job's result.
const (
	maxItemsOfNode = 20
	maxItemText    = 400      // maximum length of one item, in bytes
	maxItemBytes   = 16 << 10 // maximum JSON size of all items for one option
)

// closingOption describes one cleanup option of a revocation, such as --kill-processes: its name, the
// kind of remaining access that it removes, and the function that carries it out on a node.
type closingOption struct {
	option string
	closes remaining.Reason
	order  func(ctx context.Context, node cluster.NodeID) (closingResult, error)
}

// closingResult describes what one node did for a cleanup option or, in a dry run, would do.
type closingResult struct {
	items    [][2]string // (kind, text) pairs for the job's result
	done     int         // number of items that the node handled rather than skipped
	problems []string
}

// closeAccess applies the options --unmanaged-too and --kill-processes, if requested, to the person's
// revoked SSH keys. It returns (kind, value) pairs for the job's result. The parameter lost holds
// the fingerprints of the keys that op itself revokes.
func closeAccess(ctx context.Context, r *engine.Run, op *adminRequest, lost []string) (results [][2]string) {
	if !op.closesAccess() {
		return nil
	}

	s := r.State()
	keys := listRevokedKeys(cmp.Or(op.former.planned, s), op.Name, lost, r.Now())

	var options []closingOption
	// Disable the key lines first, so that no new session can start after the processes have been
	// killed.
	if op.UnmanagedToo {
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

// closeOnNodes carries out the cleanup option c on all responding nodes, and returns pairs for the
// job's result. It reports the option as incomplete on nodes that had problems, and on nodes that had
// the keys but could not be reached.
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

	// A node cleans up after a key only once it has the map that revokes the key. So record that the
	// nodes without the new map miss this step.
	r.NoteSkippedWork()
	for _, a := range engine.AskNodes(ctx, r, closeTimeout, order) {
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

// explainMissed returns a one-line explanation of why a node did not complete a cleanup option.
func explainMissed(a engine.Answer[closingResult]) string {
	why := strings.Join(a.Reply.problems, "; ")
	if a.Err != nil {
		why = a.Err.Error()
	}
	return safetext.Shorten(safetext.Line(why), maxItemText)
}

// dropFromPreview removes the entries with the given node and reason from a dry run's list of remaining
// access, because a cleanup option would resolve them.
func dropFromPreview(r *engine.Run, node cluster.Name, reason remaining.Reason) {
	r.Preview = slices.DeleteFunc(r.Preview, func(e remaining.Entry) bool { return string(e.Node) == string(node) && e.Reason == reason })
}

func auditClosing(r *engine.Run, c closingOption, person string, total int, missed []string) {
	if r.DryRun {
		return
	}
	e := audit.Event{Act: audit.AccessClosed, Op: c.option, Target: person, After: audit.Values{"closed": strconv.Itoa(total)}}
	e.Caller = audit.Caller{Actor: r.Job.Actor, Person: r.Job.Person, RequestID: r.Job.RequestID, Reason: r.Job.Reason}
	if len(missed) > 0 {
		e.Outcome = audit.Failed
		e.After["incomplete"] = strings.Join(engine.LimitNames(missed, engine.MaxNamed), ",")
	}
	r.Master.Audit(e)
}

// labelItems sanitizes and shortens the text of each result item, and prefixes it with the node's name.
func labelItems(node cluster.Name, items [][2]string) (labelled [][2]string) {
	for _, item := range items {
		labelled = append(labelled, [2]string{item[0], string(node) + ": " + safetext.Shorten(safetext.Line(item[1]), maxItemText)})
	}
	return labelled
}

// limitItems concatenates the result items of all nodes. If they exceed maxItemBytes, it applies the
// same cap to the items of each node, and appends an item with the number omitted.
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

// makeKillOrder returns a function that asks a node to kill the processes left running by SSH sessions
// of the revoked keys. If dry is true, the node only lists them.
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
