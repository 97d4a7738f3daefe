package jobrun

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
	"rolekey/tools/internal/cli/core"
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

// LocalizeSpread converts the times in a line about the spread of a change to the format of commands.
func LocalizeSpread(text string) string {
	if !strings.HasPrefix(text, spreadMark) {
		return text
	}
	return utcTime().ReplaceAllStringFunc(text, core.LocalizeTime)
}

// deferSpread holds back a line of progress that reportLateNodes would repeat, and reports
// whether it did. A later line about the spread replaces it.
func deferSpread(a *core.App, text string) bool {
	if strings.HasPrefix(text, spreadMark) {
		a.Spread = silentSpread().FindString(text)
		return a.Spread != ""
	}
	return false
}

// reportLateNodes names the nodes that have not confirmed a change, and returns the exit code
// that says so. It returns nil if there are none.
// once has the options of the command that the cluster does not repeat.
func reportLateNodes(a *core.App, nodes []wire.Unreachable, describe func(wire.Unreachable) string, once ...string) error {
	const head = "The change is committed, but not yet in force on"
	tail := "The cluster keeps trying; you need not repeat the command."
	if len(once) > 0 {
		tail = "The cluster keeps trying, except for --" + strings.Join(once, " and --") + ": repeat the command when all nodes answer."
	}
	switch len(nodes) {
	case 0:
		return nil
	case 1:
		a.PrintNote("%s %s: %s. %s", head, nodes[0].Node, describe(nodes[0]), tail)
	default:
		a.PrintNote("%s %d nodes:", head, len(nodes))
		for _, n := range nodes {
			a.PrintNote("  %s: %s", n.Node, describe(n))
		}
		a.PrintNote("%s", tail)
	}
	a.Spread = ""
	return &core.ExitError{Code: core.ExitPending, Text: ""}
}

// ReportUnreachable is reportLateNodes with the times at which the nodes stop trusting the old map.
func ReportUnreachable(a *core.App, nodes []wire.Unreachable) error {
	return reportLateNodes(a, nodes, DescribeTrust)
}

// ReportLateAccess is reportLateNodes for a change that concerns a person. It omits the time if
// the person is new, or if the list of remaining access has named one for the node.
func ReportLateAccess(a *core.App, state State, isNew bool) error {
	return reportLateNodes(a, state.Unreachable, func(n wire.Unreachable) string {
		listed := slices.ContainsFunc(state.Remaining, func(e remaining.Entry) bool {
			return string(e.Node) == n.Node && e.Credential == remaining.SSHKey && e.Until != nil
		})
		if isNew || listed {
			return DescribeAnswer(n)
		}
		return "earlier SSH access expires at the latest: " + core.FormatBound(n.SSHUntil) + "; " + DescribeAnswer(n)
	}, state.SelectResults(opcode.ResultOption)...)
}

// DescribeTrust says how long a node may trust the old map, and why it does not have the new one.
func DescribeTrust(n wire.Unreachable) string {
	text := DescribeAnswer(n)
	if !hasOnlyLateServices(n) {
		text = fmt.Sprintf("RPC trust expires: %s; SSH trust expires: %s; %s", core.FormatBound(n.RPCUntil), core.FormatBound(n.SSHUntil), text)
	}
	if n.GrantsUntil != nil {
		text += "; its certificates for services expire at " + core.FormatBound(n.GrantsUntil)
	}
	return text
}

// DescribeAnswer says why a node does not follow a change.
func DescribeAnswer(n wire.Unreachable) string {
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
