package nodes

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/input/usertext"
	"rolekey/internal/report/remaining"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// tagTarget describes what a tag command acts on: a node or the cluster.
type tagTarget struct {
	program string
	args    string // placeholder for the target in the usage line, such as "NODE "
	named   int    // number of leading arguments that identify the target
	path    func(args []string) string
}

// NewNodeTagCommands returns the commands for the tags of nodes.
func NewNodeTagCommands(a *core.App) []*cobra.Command {
	return newTagCommands(a, tagTarget{"gnt-node", "NODE ", 1, func(args []string) string { return core.BuildNodePath(args[0], "/tags") }})
}

// NewClusterTagCommands returns the commands for the tags of the cluster.
func NewClusterTagCommands(a *core.App) []*cobra.Command {
	of := tagTarget{"gnt-cluster", "", 0, func([]string) string { return "/2/tags" }}
	return append(newTagCommands(a, of), newSearchTagsCommand(a))
}

func newTagCommands(a *core.App, of tagTarget) []*cobra.Command {
	return []*cobra.Command{
		newChangeTagsCommand(a, of, http.MethodPut, "add-tags", "Add tags", "Added tags to %s: %s"),
		newChangeTagsCommand(a, of, http.MethodDelete, "remove-tags", "Remove tags", "Removed tags from %s: %s"),
		newListTagsCommand(a, of),
	}
}

func newChangeTagsCommand(a *core.App, of tagTarget, verb, word, short, done string) *cobra.Command {
	var s core.Submission
	var from string
	example := strings.TrimSuffix(of.program+" "+word+" "+strings.ToLower(of.args), "node ")
	if of.named > 0 {
		example += "node2 "
	}

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     word + " " + of.args + "TAG...",
		Short:   short,
		Example: "  " + example + "rack:b7 dmz\n  " + example + "--from tags.txt",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < of.named || (len(args) == of.named && from == "") {
				return core.ExplainMisuse(cmd, args, "An argument is missing")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			tags, err := withFile(args[of.named:], from, cmd.InOrStdin())
			if err != nil {
				return err
			}

			return core.ChangeNode(cmd.Context(), a, s, verb, of.path(args), tags, func(e *jobresult.Ending) error {
				if !a.AsJSON && !s.DryRun {
					a.PrintNote(done, cmp.Or(strings.Join(args[:of.named], ""), "the cluster"), strings.Join(tags, ", "))
				}
				if of.named == 0 && len(args) > 1 && isNodeName(cmd.Context(), a, args[0]) {
					e.Findings = append(e.Findings, jobresult.ConvertWarnings(
						args[0]+" is a node, but this command changes the tags of the cluster. For those of a node: gnt-node "+word+" NODE TAG")...)
				}

				e.JSON = struct {
					core.ClusterChanged
					Tags      []string       `json:"tags"`
					Remaining remaining.List `json:"remaining,omitempty"`
				}{core.DescribeClusterChange(e.Job), tags, e.Job.Remaining}
				return nil
			})
		},
	})

	cmd.Flags().StringVar(&from, "from", "", "read more tags from `FILE`, one per line (- for standard input)")
	s.AddFlags(cmd)
	return cmd
}

// isNodeName reports whether a word is the full or the short name of a node.
func isNodeName(ctx context.Context, a *core.App, word string) bool {
	nodes, _ := a.FetchNodes(ctx, nil) // ignore errors: the result only decides whether to warn
	for _, n := range nodes {
		if strings.HasPrefix(string(n.Name)+".", word+".") {
			return true
		}
	}
	return false
}

// MaxTagFile limits the size of a file with tags. A job could not accept more data than this.
const MaxTagFile = 64 << 10

// withFile returns the given tags plus those in a file, which has one tag per line. The parameter
// from is the file's name. If that name is empty, the tags are returned unchanged.
func withFile(tags []string, from string, stdin io.Reader) ([]string, error) {
	if from == "" {
		return tags, nil
	}

	text, err := usertext.Read(from, stdin, MaxTagFile)
	if err != nil {
		return nil, console.UsageErrorf("read tags: %v", err)
	}

	tags = slices.Clone(tags)
	for _, tag := range usertext.Lines(text) {
		tags = append(tags, tag)
	}
	if len(tags) == 0 {
		return nil, console.UsageErrorf("%s contains no tags", from)
	}
	return tags, nil
}

func newListTagsCommand(a *core.App, of tagTarget) *cobra.Command {
	example := of.program + " list-tags"
	if of.named > 0 {
		example += " node2"
	}

	return a.AddJSONFlag(&cobra.Command{
		Use:     strings.TrimSpace("list-tags " + of.args),
		Short:   "List tags, one per line",
		Example: "  " + example,
		Args:    core.ExactArgs(of.named),
		RunE: func(cmd *cobra.Command, args []string) error {
			tags := []string{}
			if err := a.Client.Get(cmd.Context(), of.path(args), &tags); err != nil {
				if of.named > 0 {
					err = core.UnknownNode(err, args[0])
				}
				return err
			}

			if a.AsJSON {
				return a.PrintJSON(tags)
			}
			for _, t := range tags {
				a.PrintData("%s", t)
			}
			return nil
		},
	})
}

// foundTag is a tag and the object that has it.
type foundTag struct {
	Path string `json:"path"` // /cluster or /nodes/NAME
	Tag  string `json:"tag"`
}

func newSearchTagsCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "search-tags PATTERN",
		Short:   "Search cluster and node tags with a regular expression",
		Example: "  gnt-cluster search-tags '^rack:'",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			pattern, err := regexp.Compile(args[0])
			if err != nil {
				return console.UsageErrorf("%v", err)
			}

			found, err := searchTags(cmd.Context(), a, pattern)
			if err != nil {
				return err
			}

			if a.AsJSON {
				err = a.PrintJSON(found)
			} else {
				for _, f := range found {
					a.PrintData("%s %s", f.Path, f.Tag)
				}
			}

			if err == nil && len(found) == 0 {
				err = &console.ExitError{Code: console.ExitFailed, Text: ""}
			}
			return err
		},
	})
}

func searchTags(ctx context.Context, a *core.App, pattern *regexp.Regexp) ([]foundTag, error) {
	found := []foundTag{}
	add := func(path string, tags []string) {
		for _, t := range tags {
			if pattern.MatchString(t) {
				found = append(found, foundTag{path, t})
			}
		}
	}

	var tags []string
	if err := a.Client.Get(ctx, "/2/tags", &tags); err != nil {
		return nil, err
	}
	add("/cluster", tags)

	nodes, err := a.FetchNodes(ctx, nil)
	for _, n := range nodes {
		add("/nodes/"+string(n.Name), n.Tags)
	}
	return found, err
}
