package core

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/console"
)

// NormalizeName returns the canonical form of a node's name, because daemons compare names exactly. If
// ref is not a valid name, it is returned unchanged.
func NormalizeName(ref string) string {
	if name, err := cluster.ParseName(ref); err == nil {
		return string(name)
	}
	return ref
}

// FetchNodes returns the nodes listed in refs, or all nodes if refs is empty.
func (a *App) FetchNodes(ctx context.Context, refs []string) ([]wire.Node, error) {
	list := []wire.Node{}
	if len(refs) == 0 {
		return list, a.Client.Get(ctx, "/2/nodes?bulk=1", &list)
	}
	for _, ref := range refs {
		var n wire.Node
		if err := a.Client.Get(ctx, BuildNodePath(ref, ""), &n); err != nil {
			return nil, UnknownNode(err, ref)
		}
		list = append(list, n)
	}
	return list, nil
}

// UnknownNode replaces a "not found" error with one saying that the given node is not known. Other
// errors are returned unchanged.
func UnknownNode(err error, ref string) error {
	if errors.Is(err, &cluster.Error{Code: cluster.CodeNotFound}) {
		return cluster.Errorf(cluster.CodeNotFound, "Node '%s' not known", ref).WithHint("gnt-node list shows all")
	}
	return err
}

// SuggestNodes adds a hint to err if a job was refused because the given node is unknown. If exactly
// one node name is similar, the hint suggests that name. SuggestNodes returns err.
func (a *App) SuggestNodes(ctx context.Context, err error, ref string) error {
	refusal, ok := errors.AsType[*PrereqError](err)
	if !ok || refusal.Hint != "" || refusal.Class != ganetiClass[cluster.CodeNotFound] {
		return err
	}

	nodes, _ := a.FetchNodes(ctx, nil) // on error, report the original refusal without a suggestion
	var names []string
	for _, n := range nodes {
		names = append(names, string(n.Name))
		if strings.Contains(string(n.Name), ".") {
			names = append(names, strings.Split(string(n.Name), ".")[0])
		}
	}

	like := console.FindNearest(ref, names)
	if len(like) > 1 {
		like = nil
	}
	refusal.Hint = "gnt-node list shows all" + console.FormatQuestion(like)
	return err
}

// BuildNodePath returns the API path of the given node, followed by rest. The node may be given by
// its short name, without the domain.
func BuildNodePath(ref, rest string) string { return "/2/nodes/" + url.PathEscape(ref) + rest }
