package recovery

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// NewEvictCommand returns the "gnt-cluster evict" command.
func NewEvictCommand(a *core.App) *cobra.Command {
	var list, undo bool
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "evict {NODE [--undo] | --list}",
		Short: "Make this voter reject an untrusted master or candidate",
		Example: `  gnt-cluster evict node1.example.com
  gnt-cluster evict --list
  gnt-cluster evict --undo node1.example.com`,
		Args:              core.ArgsBetween(0, 1),
		ValidArgsFunction: core.CompleteFromCluster(a, core.FetchNodeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case list && !undo && len(args) == 0:
				return listEvicted(cmd.Context(), a)
			case list || len(args) != 1:
				return core.ExplainMisuse(cmd, args, "Want either the name of a candidate, or --list alone")
			}
			return evictNode(cmd.Context(), a, args[0], undo)
		},
	})

	cmd.Flags().BoolVar(&list, "list", false, "list the candidates that this node refuses")
	cmd.Flags().BoolVar(&undo, "undo", false, "undo the eviction on this node")
	return cmd
}

// EvictReport is the JSON output of "gnt-cluster evict" for one master candidate.
type EvictReport struct {
	Node    cluster.Name   `json:"node"`
	Evicted bool           `json:"evicted"` // whether the local node has evicted the candidate
	Since   any            `json:"since"`
	Voters  []evictedBy    `json:"voters"` // answers of the voters other than the candidate itself
	Count   int            `json:"count"`  // number of voters that have evicted the candidate
	Needed  int            `json:"needed"` // number of voters needed to depose the candidate as master
	Deposed bool           `json:"majority"`
	id      cluster.NodeID // ID of the candidate
}

// evictedBy reports whether one voter has evicted a candidate. Evicted is nil if the voter did not
// answer.
type evictedBy struct {
	Name    cluster.Name `json:"name"`
	Evicted *bool        `json:"evicted"`
	Problem string       `json:"problem,omitempty"`
}

func evictNode(ctx context.Context, a *core.App, node string, undo bool) error {
	node = core.NormalizeName(node)
	before, err := callEvict(ctx, a, http.MethodGet, nil)
	if err != nil {
		return err
	}

	after, err := callEvict(ctx, a, http.MethodPost, rpc.EvictRequest{Node: node, Undo: undo})
	if err != nil {
		return err
	}
	if after.Problem != "" {
		a.PrintWarning("noded keeps trying: %s", after.Problem)
	}

	all := append(after.Evicted, before.Evicted...)
	i := slices.IndexFunc(all, func(e rpc.Eviction) bool {
		return e.Name == cluster.Name(node) || e.Node.String() == node || shortenName(e.Name) == node
	})
	if i < 0 {
		// The eviction is already gone, because a new map has just arrived in which the node is not a
		// candidate.
		return cluster.Errorf(cluster.CodeNotFound, "%s is no longer a candidate", node)
	}

	r := buildEvictReport(ctx, a, all[i])
	r.Evicted = !undo

	if a.AsJSON {
		return a.PrintJSON(r)
	}
	console.WriteItems(a.Out, r.listItems())
	r.printAdvice(a)
	return nil
}

func shortenName(n cluster.Name) string {
	label, _, _ := strings.Cut(string(n), ".")
	return label
}

func callEvict(ctx context.Context, a *core.App, verb string, req any) (rpc.EvictReply, error) {
	noded := a.Client.NewNodedClient()
	defer noded.Close()
	var r rpc.EvictReply
	err := noded.Do(ctx, verb, rpc.LocalEvict, req, &r)
	if cluster.CodeOf(err) == cluster.CodeNoMap {
		err = client.NoClusterError()
	}
	return r, err
}

func listEvicted(ctx context.Context, a *core.App) error {
	r, err := callEvict(ctx, a, http.MethodGet, nil)
	if err != nil {
		return err
	}

	reports := []EvictReport{}
	lists := [][]console.Item{}
	for _, e := range r.Evicted {
		report := buildEvictReport(ctx, a, e)
		reports = append(reports, report)
		lists = append(lists, report.listItems())
	}

	if a.AsJSON {
		return a.PrintJSON(reports)
	}
	console.WriteList(a.Out, lists)
	if len(lists) == 0 {
		a.PrintNote("This node has evicted no other node.")
	}
	return nil
}

// buildEvictReport returns the report for the eviction e. Through the local masterd, it asks all
// reachable voters whether they have evicted the same node.
func buildEvictReport(ctx context.Context, a *core.App, e rpc.Eviction) EvictReport {
	r := EvictReport{Node: e.Name, Evicted: true, Since: e.Since, Voters: []evictedBy{}, id: e.Node}
	masterd := a.Client.NewMasterdClient()
	defer masterd.Close()

	var reply rpc.EvictionsReply
	if err := masterd.Do(ctx, http.MethodGet, rpc.LocalEvictions, nil, &reply); err != nil {
		a.PrintWarning("Cannot find out what the other voters have done: %v", err)
		return r
	}

	for _, v := range reply.Voters {
		if v.Node == e.Node {
			continue
		}

		by := evictedBy{Name: v.Name, Problem: v.Problem}
		if v.Problem == "" {
			by.Evicted = new(slices.Contains(v.Evicted, e.Node))
			if *by.Evicted {
				r.Count++
			}
		}
		r.Voters = append(r.Voters, by)
	}

	r.Needed = len(reply.Voters)/2 + 1
	r.Deposed = r.Count >= r.Needed
	return r
}

func (r *EvictReport) listItems() []console.Item {
	here := "no"
	if r.Evicted {
		here = "yes"
	}
	list := []console.Item{{Key: "Node", Value: string(r.Node)}, {Key: "Evicted on this node", Value: here}}
	if r.Needed == 0 {
		return list
	}

	by := []string{}
	for _, v := range r.Voters {
		if v.Evicted != nil && *v.Evicted {
			by = append(by, string(v.Name))
		}
	}
	return append(list, console.Item{Key: "Evicted by voters", Value: by}, console.Item{Key: "Needed to depose it", Value: r.Needed})
}

// printAdvice tells the user what remains to be done.
func (r *EvictReport) printAdvice(a *core.App) {
	var left []string
	for _, v := range r.Voters {
		switch {
		case v.Evicted == nil:
			left = append(left, fmt.Sprintf("%s (%s)", v.Name, v.Problem))
		case !*v.Evicted:
			left = append(left, string(v.Name))
		}
	}

	switch {
	case r.Needed == 0 || !r.Evicted:
	case len(r.Voters) < r.Needed:
		a.PrintWarning("Eviction cannot depose %s: without it there are too few voters to elect another master. "+
			"If you no longer trust it, stop its machine, and use gnt-cluster recover.", r.Node)
	case r.Deposed:
		a.PrintWarning("That is a majority. If %s is the master, the voters elect another one within seconds; "+
			"gnt-cluster getmaster prints its name. On that one, to revoke the node's keys, run\n"+
			"    gnt-node modify --offline=yes --auto-promote %s", r.Node, r.Node)
		if len(left) > 0 {
			a.PrintWarning("Before that, evict it on the other voters, too, because it can still disturb them: %s", strings.Join(left, ", "))
		}
	default:
		a.PrintWarning("This is not a majority, so nobody is deposed yet. Run the same command on: %s", strings.Join(left, ", "))
	}
}
