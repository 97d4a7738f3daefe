package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
)

// completeLimit limits how long a shell waits for completions.
const completeLimit = 2 * time.Second

// addCompletion adds shell completion for the options and arguments of a command.
func (a *app) addCompletion(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		words := a.completeFromCluster(a.fetchNodeNames)
		if kind := f.Value.Type(); strings.Contains(kind, "|") {
			words = cobra.FixedCompletions(strings.Split(kind, "|"), cobra.ShellCompDirectiveNoFileComp)
		} else if f.Name != "node" && f.Name != "to" && f.Name != "jump" {
			return
		}
		_ = cmd.RegisterFlagCompletionFunc(f.Name, words) // the flag is there, and has none yet
	})
	a.completeArguments(cmd)
}

// completeArguments completes nodes, jobs and tags, according to the usage line.
func (a *app) completeArguments(cmd *cobra.Command) {
	var kinds []string
	for _, word := range strings.Fields(cmd.Use)[1:] {
		kinds = append(kinds, strings.Trim(word, "[.]"))
	}
	if cmd.ValidArgsFunction != nil || len(kinds) == 0 {
		return
	}
	find := map[string]func(context.Context) []string{"NODE": a.fetchNodeNames, "ID": a.fetchJobNumbers, "TAG": a.fetchTags}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		of := find[kinds[min(len(args), len(kinds)-1)]]
		if of == nil || len(args) >= len(kinds) && !strings.HasSuffix(strings.TrimSuffix(cmd.Use, "]"), "...") {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return a.completeFromCluster(of)(cmd, args, typed)
	}
}

// completeFromCluster completes values from the cluster. Without an answer there are none.
func (a *app) completeFromCluster(list func(context.Context) []string) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		if a.createClient() != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := slack.WithTimeout(context.Background(), completeLimit)
		defer cancel()
		return list(ctx), cobra.ShellCompDirectiveNoFileComp
	}
}

func (a *app) fetchNodeNames(ctx context.Context) (names []string) {
	nodes, _ := a.fetchNodes(ctx, nil)
	for _, n := range nodes {
		names = append(names, string(n.Name)+"\t"+n.RoleName.String())
	}
	return names
}

// fetchAdminNames returns the administrators.
func (a *app) fetchAdminNames(ctx context.Context) (names []string) {
	var list []wire.Person
	_ = a.client.Get(ctx, "/2/administrators", &list) // no answer, no names
	for _, d := range list {
		names = append(names, d.Name)
	}
	return names
}

// fetchUserNames returns the users of the remote API.
func (a *app) fetchUserNames(ctx context.Context) (names []string) {
	var list []wire.User
	_ = a.client.Get(ctx, "/2/users", &list) // no answer, no names
	for _, u := range list {
		names = append(names, u.Name+"\t"+string(u.Permission))
	}
	return names
}

func (a *app) fetchJobNumbers(ctx context.Context) (ids []string) {
	var jobs []wire.JobHead
	_ = a.client.Get(ctx, "/2/jobs?bulk=1", &jobs) // no answer, no jobs
	for _, j := range jobs {
		ids = append(ids, joinIDs([]int64{j.ID})+"\t"+j.Status+" "+strings.Join(j.Summary, ", "))
	}
	return ids
}

// openStrings returns the ids of open admission strings with their nodes.
func (a *app) openStrings(ctx context.Context) (ids []string) {
	var list []wire.Admission
	_ = a.client.Get(ctx, "/2/admissions", &list) // no answer, no strings
	for _, s := range list {
		ids = append(ids, s.ID.String()+"\t"+string(s.Name))
	}
	return ids
}

func (a *app) fetchTags(ctx context.Context) (tags []string) {
	_ = a.client.Get(ctx, "/2/tags", &tags) // no answer, no tags
	nodes, _ := a.fetchNodes(ctx, nil)
	for _, n := range nodes {
		tags = append(tags, n.Tags...)
	}
	return tags
}
