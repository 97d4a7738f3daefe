package shell

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// Default and maximum for --parallel, the number of nodes to which a command connects at once.
const (
	defaultParallel = 8
	maxParallel     = 256 // each connection needs a process and three file descriptors
)

// sshTargets holds the flags of "gnt-cluster command" and "gnt-cluster copyfile" that select the nodes
// and limit the number of parallel connections.
type sshTargets struct {
	refs, tags []string
	parallel   int
}

// addFlags adds --node, --tag and --parallel to f. action is the start of the help text for the first
// two, such as "run it on".
func (t *sshTargets) addFlags(f *pflag.FlagSet, action string) {
	f.StringArrayVarP(&t.refs, "node", "n", nil, action+" this node (repeatable; default: all)")
	f.StringArrayVar(&t.tags, "tag", nil, action+" the nodes with this tag, if root has confirmed it (repeatable)")
	f.IntVar(&t.parallel, "parallel", defaultParallel, "connect to N nodes at a time")
}

func (t *sshTargets) checkFlags() error {
	if t.parallel < 1 || t.parallel > maxParallel {
		return console.UsageErrorf("--parallel %d: want 1 to %d", t.parallel, maxParallel)
	}
	for _, tag := range t.tags {
		if err := cluster.CheckTag(tag); err != nil {
			return console.UsageErrorf("--tag: %v", err)
		}
	}
	return nil
}

// nodeSelection holds the nodes that --node and --tag select, and the names of the nodes that are
// skipped.
type nodeSelection struct {
	nodes       []wire.Node // selected nodes without duplicates, with the master last
	offline     []string
	unconfirmed []string // nodes that match only by a tag that the administrator has not confirmed
}

// selectOnlineNodes returns the online nodes that match one of the names or tags in t, or all online
// nodes if t has neither. It prints a warning that lists the nodes it skips.
func selectOnlineNodes(ctx context.Context, a *core.App, t sshTargets) (nodeSelection, error) {
	s := nodeSelection{offline: []string{}}
	list, uncertain, err := fetchTargets(ctx, a, t)
	if err != nil {
		return s, err
	}

	seen := map[cluster.NodeID]bool{}
	for i, n := range slices.Concat(list, uncertain) {
		switch {
		case seen[n.UUID]:
		case i >= len(list):
			s.unconfirmed = append(s.unconfirmed, string(n.Name))
		case n.Offline:
			s.offline = append(s.offline, string(n.Name))
		default:
			s.nodes = append(s.nodes, n)
		}
		seen[n.UUID] = true
	}

	slices.SortStableFunc(s.nodes, func(x, y wire.Node) int { return rankMasterLast(x) - rankMasterLast(y) })
	warnOfLeftOut(a, s)
	return s, nil
}

func warnOfLeftOut(a *core.App, s nodeSelection) {
	if len(s.offline) > 0 {
		a.PrintWarning("Left out, because offline: %s", strings.Join(s.offline, ", "))
	}
	if len(s.unconfirmed) > 0 {
		a.PrintWarning("Left out, because root has not confirmed the tag: %s\nhint: %s", strings.Join(s.unconfirmed, ", "), confirmTagHint)
	}
}

const confirmTagHint = "if the change is right, root confirms a tag that came over the remote API with gnt-node add-tags NODE TAG, " +
	"and such a node with gnt-cluster grants confirm NODE"

// fetchTargets returns the nodes that the names and tags in t select. A tag selects a node only if the
// administrator has confirmed the tag on that node. Nodes with a matching but unconfirmed tag are
// returned in the second list.
func fetchTargets(ctx context.Context, a *core.App, t sshTargets) (selected, uncertain []wire.Node, err error) {
	if err := t.checkFlags(); err != nil {
		return nil, nil, err
	}

	if len(t.refs) > 0 || len(t.tags) == 0 {
		if selected, err = a.FetchNodes(ctx, t.refs); err != nil || len(t.tags) == 0 {
			return selected, nil, err
		}
	}

	all, err := a.FetchNodes(ctx, nil)
	if err != nil {
		return nil, nil, err
	}

	for _, tag := range t.tags {
		sure, unsure, err := matchTag(all, tag)
		if err != nil {
			return nil, nil, err
		}
		selected = append(selected, sure...)
		uncertain = append(uncertain, unsure...)
	}

	slices.SortFunc(selected, func(x, y wire.Node) int { return strings.Compare(string(x.Name), string(y.Name)) })
	return selected, uncertain, nil
}

// matchTag returns the nodes that have the given tag, in two lists. The first list has the nodes on
// which the administrator has confirmed the tag, and the second has the rest. matchTag fails if the
// first list would be empty.
func matchTag(all []wire.Node, tag string) (sure, unsure []wire.Node, err error) {
	for _, n := range all {
		switch {
		case n.Health == "":
			return nil, nil, &core.PrereqError{
				Class: "environment_error",
				Text:  "The master daemon runs a release that does not tell which tags root has confirmed",
				Hint:  "upgrade it, or give --node",
			}
		case slices.Contains(n.UnconfirmedTags, tag):
			unsure = append(unsure, n)
		case slices.Contains(n.Tags, tag):
			sure = append(sure, n)
		}
	}

	switch {
	case len(sure) > 0:
		return sure, unsure, nil
	case len(unsure) > 0:
		return nil, nil, &core.PrereqError{
			Class: "wrong_state",
			Text:  "Root has confirmed the tag '" + tag + "' of no node, such as " + string(unsure[0].Name),
			Hint:  confirmTagHint,
		}
	}
	return nil, nil, &core.PrereqError{Class: "unknown_entity", Text: "No node has the tag '" + tag + "'", Hint: "gnt-node list -o name,tags lists the tags"}
}

func rankMasterLast(n wire.Node) int {
	if n.Role == "M" {
		return 1
	}
	return 0
}
