package cli

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/input/usertext"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
)

// tagTarget is a kind of object with tags.
type tagTarget struct {
	program string
	args    string // how the object is named in a usage line
	named   int    // how many arguments name it
	path    func(args []string) string
}

func (a *app) newNodeTagCommands() []*cobra.Command {
	return a.newTagCommands(tagTarget{"gnt-node", "NODE ", 1, func(args []string) string { return buildNodePath(args[0], "/tags") }})
}

func (a *app) newClusterTagCommands() []*cobra.Command {
	of := tagTarget{"gnt-cluster", "", 0, func([]string) string { return "/2/tags" }}
	return append(a.newTagCommands(of), a.newSearchTagsCommand())
}

func (a *app) newTagCommands(of tagTarget) []*cobra.Command {
	return []*cobra.Command{
		a.newChangeTagsCommand(of, http.MethodPut, "add-tags", "Add tags"),
		a.newChangeTagsCommand(of, http.MethodDelete, "remove-tags", "Remove tags"),
		a.newListTagsCommand(of),
	}
}

func (a *app) newChangeTagsCommand(of tagTarget, verb, word, short string) *cobra.Command {
	var s submission
	var from string
	example := strings.TrimSuffix(of.program+" "+word+" "+strings.ToLower(of.args), "node ")
	if of.named > 0 {
		example += "node2 "
	}
	cmd := a.addJSONFlag(&cobra.Command{
		Use:     word + " " + of.args + "TAG...",
		Short:   short,
		Example: "  " + example + "rack:b7 dmz\n  " + example + "--from tags.txt",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < of.named || len(args) == of.named && from == "" {
				return explainMisuse(cmd, args, "An argument is missing")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			tags, err := withFile(args[of.named:], from, cmd.InOrStdin())
			if err != nil {
				return err
			}
			id, state, ok, err := a.changeNode(cmd.Context(), s, verb, of.path(args), tags)
			if !ok {
				return err
			}
			if a.asJSON {
				err = a.printJSON(struct {
					Job         int64              `json:"job"`
					Tags        []string           `json:"tags"`
					Unreachable []wire.Unreachable `json:"unreachable"`
					Incomplete  []string           `json:"incomplete,omitempty"`
					Remaining   remaining.List     `json:"remaining,omitempty"`
				}{id, tags, state.unreachable, state.listIncomplete(), state.remaining})
			}
			return errors.Join(err, a.reportPending(state))
		},
	})
	cmd.Flags().StringVar(&from, "from", "", "read more tags from this file, one on each line; - is standard input")
	s.addFlags(cmd)
	return cmd
}

// maxTagFile limits the size of a file with tags. A job accepts no more.
const maxTagFile = 64 << 10

// withFile adds the lines of a file to tags.
func withFile(tags []string, from string, stdin io.Reader) ([]string, error) {
	if from == "" {
		return tags, nil
	}
	text, err := usertext.Read(from, stdin, maxTagFile)
	if err != nil {
		return nil, usageErrorf("read tags: %v", err)
	}
	tags = slices.Clone(tags)
	for _, tag := range usertext.Lines(text) {
		tags = append(tags, tag)
	}
	if len(tags) == 0 {
		return nil, usageErrorf("%s contains no tags", from)
	}
	return tags, nil
}

func (a *app) newListTagsCommand(of tagTarget) *cobra.Command {
	example := of.program + " list-tags"
	if of.named > 0 {
		example += " node2"
	}
	return a.addJSONFlag(&cobra.Command{
		Use:     strings.TrimSpace("list-tags " + of.args),
		Short:   "List tags, one on each line",
		Example: "  " + example,
		Args:    exactArgs(of.named),
		RunE: func(cmd *cobra.Command, args []string) error {
			tags := []string{}
			if err := a.client.Get(cmd.Context(), of.path(args), &tags); err != nil {
				if of.named > 0 {
					err = unknownNode(err, args[0])
				}
				return err
			}
			if a.asJSON {
				return a.printJSON(tags)
			}
			for _, t := range tags {
				a.printData("%s", t)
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

func (a *app) newSearchTagsCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:     "search-tags PATTERN",
		Short:   "Find tags of the cluster and of nodes by a regular expression",
		Long:    "Prints the objects that have a tag which matches, and the tag. Exit code 1 says\nthat there is none.",
		Example: "  gnt-cluster search-tags '^rack:'",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			pattern, err := regexp.Compile(args[0])
			if err != nil {
				return usageErrorf("%v", err)
			}
			found, err := a.searchTags(cmd.Context(), pattern)
			if err != nil {
				return err
			}
			if a.asJSON {
				err = a.printJSON(found)
			} else {
				for _, f := range found {
					a.printData("%s %s", f.Path, f.Tag)
				}
			}
			if err == nil && len(found) == 0 {
				err = &exitError{ExitFailed, ""}
			}
			return err
		},
	})
}

func (a *app) searchTags(ctx context.Context, pattern *regexp.Regexp) ([]foundTag, error) {
	found := []foundTag{}
	add := func(path string, tags []string) {
		for _, t := range tags {
			if pattern.MatchString(t) {
				found = append(found, foundTag{path, t})
			}
		}
	}
	var tags []string
	if err := a.client.Get(ctx, "/2/tags", &tags); err != nil {
		return nil, err
	}
	add("/cluster", tags)
	nodes, err := a.fetchNodes(ctx, nil)
	for _, n := range nodes {
		add("/nodes/"+string(n.Name), n.Tags)
	}
	return found, err
}
