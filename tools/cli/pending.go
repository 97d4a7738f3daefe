package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
)

// spreadMark begins a job's line of progress about the nodes that have a change.
const spreadMark = "effective on "

var (
	utcTime = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`) })
	// silentSpread matches such a line if it says nothing but which nodes are unreachable, and
	// when their trust expires.
	silentSpread = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^` + spreadMark + `\d+ of \d+ nodes(; \S+ unreachable, [^;]+)+$`)
	})
)

// localizeSpread converts the times in a line about the spread of a change to the format of commands.
func localizeSpread(text string) string {
	if !strings.HasPrefix(text, spreadMark) {
		return text
	}
	return utcTime().ReplaceAllStringFunc(text, localizeTime)
}

// deferSpread holds back a line of progress that reportLateNodes would repeat, and reports
// whether it did. A later line about the spread replaces it.
func (a *app) deferSpread(text string) bool {
	if strings.HasPrefix(text, spreadMark) {
		a.spread = silentSpread().FindString(text)
		return a.spread != ""
	}
	return false
}

// flushSpread prints the line that is held back, because no report has replaced it.
func (a *app) flushSpread() {
	if a.spread != "" {
		a.printNote("%s", a.spread)
		a.spread = ""
	}
}

// reportLateNodes names the nodes that have not confirmed a change, and returns the exit code
// that says so. It returns nil if there are none.
// once has the options of the command that the cluster does not repeat.
func (a *app) reportLateNodes(nodes []wire.Unreachable, describe func(wire.Unreachable) string, once ...string) error {
	const head = "The change is committed, but not yet in force on"
	tail := "The cluster keeps trying; you need not repeat the command."
	if len(once) > 0 {
		tail = "The cluster keeps trying, except for --" + strings.Join(once, " and --") + ": repeat the command when all nodes answer."
	}
	switch len(nodes) {
	case 0:
		return nil
	case 1:
		a.printNote("%s %s: %s. %s", head, nodes[0].Node, describe(nodes[0]), tail)
	default:
		a.printNote("%s %d nodes:", head, len(nodes))
		for _, n := range nodes {
			a.printNote("  %s: %s", n.Node, describe(n))
		}
		a.printNote("%s", tail)
	}
	a.spread = ""
	return &exitError{ExitPending, ""}
}

// reportUnreachable is reportLateNodes with the times at which the nodes stop trusting the old map.
func (a *app) reportUnreachable(nodes []wire.Unreachable) error {
	return a.reportLateNodes(nodes, describeTrust)
}

// reportLateAccess is reportLateNodes for a change that concerns a person. It omits the time if
// the person is new, or if the list of remaining access has named one for the node.
func (a *app) reportLateAccess(state jobState, isNew bool) error {
	return a.reportLateNodes(state.unreachable, func(n wire.Unreachable) string {
		listed := slices.ContainsFunc(state.remaining, func(e remaining.Entry) bool {
			return string(e.Node) == n.Node && e.Credential == remaining.SSHKey && e.Until != nil
		})
		if isNew || listed {
			return describeAnswer(n)
		}
		return "earlier SSH access expires at the latest: " + formatBound(n.SSHUntil) + "; " + describeAnswer(n)
	}, state.selectResults(opcode.ResultOption)...)
}

// describeTrust says how long a node may trust the old map, and why it does not have the new one.
func describeTrust(n wire.Unreachable) string {
	text := describeAnswer(n)
	if !hasOnlyLateServices(n) {
		text = fmt.Sprintf("RPC trust expires: %s; SSH trust expires: %s; %s", formatBound(n.RPCUntil), formatBound(n.SSHUntil), text)
	}
	if n.GrantsUntil != nil {
		text += "; its certificates for services expire at " + formatBound(n.GrantsUntil)
	}
	return text
}

// describeAnswer says why a node does not follow a change.
func describeAnswer(n wire.Unreachable) string {
	switch {
	case n.Answer == "":
		return "it does not answer"
	case n.Code == "":
		return "it answers: " + n.Answer
	}
	return "it refuses: " + n.Answer + " (" + n.Code + ")"
}

// hasOnlyLateServices reports whether a node follows the map, but its services do not. Then its trust in
// the old map has expired.
func hasOnlyLateServices(n wire.Unreachable) bool {
	return n.GrantsUntil != nil && n.Answer != "" && n.RPCUntil != nil && n.SSHUntil != nil && n.RPCUntil.Equal(*n.SSHUntil) && n.RPCUntil.Before(time.Now())
}
