package hooks

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Limit is the timeout for running the pre or post hooks of an operation on all nodes. It consists of
// the time that the scripts may take and a margin for the network round trip.
const Limit = rpc.HookPhaseLimit + 2*time.Second

// While a node runs scripts, it is pinged at intervals of pulseInterval, with the timeout pulseTimeout. This
// keeps a machine that has just died from delaying the operation until the whole phase times out.
const (
	pulseInterval = 500 * time.Millisecond
	pulseTimeout  = 4 * time.Second

	// awayTimeout is the timeout of the ping that checks whether a recently unresponsive node is back.
	awayTimeout = 300 * time.Millisecond
)

// Op describes a cluster operation for which hook scripts are run.
type Op struct {
	Hook  string            // name of the hook, such as rpc.HookNodeModify
	Code  string            // the opcode, passed to scripts as GANETI_OP_CODE
	Vars  map[string]string // the operation's environment variables, without the prefix GANETI_
	Nodes []cluster.NodeID  // the nodes on which the scripts run
}

// Call is a request to run the hook scripts for one phase, pre or post, of an operation.
type Call struct {
	Op
	Phase string
	After map[string]string // post phase: variables with the resulting state, passed as GANETI_POST_*
	Idle  *Idle             // shared by the two phases of one operation; may be nil
}

// Idle is a set of nodes that, by their own report, have no hook scripts to run after an operation (the
// post phase). Run skips these nodes in the post phase, so an operation without hook scripts costs at
// most one request per node.
type Idle struct {
	mu    sync.Mutex
	nodes map[cluster.NodeID]bool
}

// Add records that node id has no scripts for the post phase. It does nothing if i is nil.
func (i *Idle) Add(id cluster.NodeID) {
	if i == nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.nodes == nil {
		i.nodes = map[cluster.NodeID]bool{}
	}
	i.nodes[id] = true
}

// Has reports whether node id is known to have no scripts for the post phase.
func (i *Idle) Has(id cluster.NodeID) bool {
	if i == nil {
		return false
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.nodes[id]
}

// Result is the outcome of one hook script on one node, or the reason why the node could not be made to
// run its scripts.
type Result struct {
	Node cluster.Name
	rpc.HookResult
	Unasked string // why the request to the node failed or was not sent; if set, HookResult is empty
}

// Report holds the results of one hook phase, ordered by node and script.
type Report []Result

// Asker is the client through which Run makes a single node run its hook scripts.
type Asker interface {
	Hooks(ctx context.Context, node cluster.NodeID, r rpc.HooksRequest) (rpc.HooksReply, error)
	// Pulse pings node, and returns an error if the node does not respond at all.
	Pulse(ctx context.Context, node cluster.NodeID) error
}

// Run runs the hook scripts for c on the online nodes in c.Nodes, in parallel, and returns the results.
//
// The optional callback "away" reports whether a node has recently been unresponsive. Such a node is
// pinged first, and is skipped if the ping fails.
func Run(ctx context.Context, ask Asker, s *state.State, c Call, away func(cluster.NodeID) bool) Report {
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()

	req := request(s, c).Shared()
	parts := make([]Report, len(c.Nodes))
	task.ForEach(c.Nodes, task.Unlimited, func(i int, id cluster.NodeID) {
		switch n := s.Node(id); {
		case n == nil || n.Flags.Offline || slices.Contains(c.Nodes[:i], id):
		case c.Phase == rpc.HooksPost && c.Idle.Has(id):
		case away != nil && away(id) && !isResponsive(ctx, ask, id):
			parts[i] = Report{{Node: n.Name, Unasked: "it does not answer"}}
		default:
			parts[i] = runOnNode(ctx, ask, n, req, c.Idle)
		}
	})
	return slices.Concat(parts...)
}

func isResponsive(ctx context.Context, ask Asker, node cluster.NodeID) bool {
	ctx, cancel := slack.WithTimeout(ctx, awayTimeout)
	defer cancel()
	return ask.Pulse(ctx, node) == nil
}

// request builds the RPC request for c, adding the environment variables that are common to all hooks.
func request(s *state.State, c Call) rpc.HooksRequest {
	r := rpc.HooksRequest{Hook: c.Hook, Phase: c.Phase, Vars: maps.Clone(c.Vars)}
	if r.Vars == nil {
		r.Vars = map[string]string{}
	}
	r.Vars["CLUSTER"], r.Vars["OP_CODE"] = string(s.Cluster.Name), c.Code
	if n := s.Node(s.Master); n != nil {
		r.Vars["MASTER"] = string(n.Name)
	}
	for name, value := range c.After {
		r.Vars["POST_"+name] = value
	}
	return r
}

// callWithPings sends req to node, and pings the node while it waits for the reply. It cancels the request as
// soon as a ping fails.
func callWithPings(ctx context.Context, ask Asker, node cluster.NodeID, req rpc.HooksRequest) (reply rpc.HooksReply, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watch task.Fanout
	defer watch.Wait()
	defer cancel(nil)

	watch.Go(func() {
		for {
			select {
			case <-time.After(pulseInterval):
			case <-ctx.Done():
				return
			}

			beat, stop := context.WithTimeout(ctx, pulseTimeout)
			err := ask.Pulse(beat, node)
			stop()
			if err != nil && ctx.Err() == nil {
				cancel(fmt.Errorf("it does not answer: %w", err))
				return
			}
		}
	})

	reply, err = ask.Hooks(ctx, node, req)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return reply, err
}

func runOnNode(ctx context.Context, ask Asker, n *state.Node, req rpc.HooksRequest, idle *Idle) Report {
	reply, err := callWithPings(ctx, ask, n.UUID, req)
	if err == nil && reply.NoPost {
		idle.Add(n.UUID)
	}

	if err != nil {
		return Report{{Node: n.Name, Unasked: sanitizeText(err.Error(), maxReason)}}
	}

	var out Report
	for _, r := range reply.Results[:min(len(reply.Results), maxScripts)] {
		out = append(out, Result{Node: n.Name, HookResult: rpc.HookResult{
			Script: sanitizeText(r.Script, maxReason),
			Status: r.Status,
			Reason: sanitizeText(r.Reason, maxReason),
			Output: sanitizeText(r.Output, maxOutput),
		}})
	}
	return out
}

// Limits on a node's untrusted reply: the number of script results, and the length of each reason and
// output.
const (
	maxScripts = 80
	maxReason  = 300
	maxOutput  = 2500
)

// sanitizeText replaces unprintable characters, which could manipulate a terminal, with '?', and truncates
// text to limit.
func sanitizeText(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if r != '\n' && r != '\t' && !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
	return safetext.CutText(text, limit, " …")
}

// failed reports whether the script failed. It is false if the node was unreachable or refused to run
// the script.
func (r Result) failed() bool {
	return r.Unasked == "" && r.Status != rpc.HookSucceeded && r.Status != rpc.HookRefused
}

// describeFailure returns the text to show for a failed script: the reason for the failure, followed by the
// script's output. If there is output, a reason that is just the exit code is omitted.
func (r Result) describeFailure() string {
	switch {
	case r.Output == "":
		return r.Reason
	case r.Reason == "", textform.IsExitCodeReason(r.Reason):
		return r.Output
	}
	return r.Reason + ": " + r.Output
}

// Abort is the error for an operation that was vetoed by failing hook scripts in the pre phase.
type Abort struct{ Failed Report }

// Limits that keep an Abort within the 4 KiB of a job's error: the length of the whole message, the
// length of one script's output, and the number of scripts in Args.
const (
	maxVeto      = 3500
	maxVetoShare = 600
	maxVetoes    = 32
)

// Error lists the failed scripts and their output, in the format that Ganeti uses.
func (a *Abort) Error() string {
	text := "hooks execution failed:"
	for _, r := range a.Failed {
		text += fmt.Sprintf("\n  node: %s, script: %s, output: %s", r.Node, r.Script, safetext.CutText(r.describeFailure(), maxVetoShare, " …"))
	}
	return safetext.CutText(text, maxVeto, " …")
}

// Args returns the error's arguments for a job's Ganeti-compatible opresult field: one list of (node,
// script, output) triples.
func (a *Abort) Args() []any {
	list := [][3]string{}
	for _, r := range a.Failed[:min(len(a.Failed), maxVetoes)] {
		list = append(list, [3]string{string(r.Node), r.Script, safetext.CutText(r.describeFailure(), maxVetoShare, " …")})
	}
	return []any{list}
}

// Veto returns an *Abort if a script of the pre phase failed, else nil.
func (r Report) Veto() error {
	var a Abort
	for _, one := range r {
		if one.failed() {
			a.Failed = append(a.Failed, one)
		}
	}
	if len(a.Failed) == 0 {
		return nil
	}
	return &a
}

// Warnings returns one message for each problem in r: a script failed, a node refused to run a script,
// or the hooks could not be run on a node at all.
func (r Report) Warnings() []string {
	var out []string
	for _, one := range r {
		if w := one.Warning(); w != "" {
			out = append(out, w)
		}
	}
	return out
}

// Warning returns a message that describes what went wrong in r, or "" if the script succeeded.
func (r Result) Warning() string {
	switch {
	case r.Unasked != "":
		return fmt.Sprintf("Hooks were not run on node %s: %s", r.Node, r.Unasked)
	case r.Status == rpc.HookRefused:
		return fmt.Sprintf("On node %s hook script %s was not run: %s", r.Node, r.Script, r.Reason)
	case r.failed():
		return fmt.Sprintf("On node %s hook script %s failed (%s), output: %s", r.Node, r.Script, r.Reason, r.Output)
	}
	return ""
}
