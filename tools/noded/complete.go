package noded

import (
	"context"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// completeLimit limits how long a shell waits for completions.
const completeLimit = 2 * time.Second

// completePerson returns the shell completion for the person's name in "noded deny". It offers nothing
// if the daemon does not answer.
func completePerson(root *string, undo *bool) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		ctx, cancel := slack.WithTimeout(context.Background(), completeLimit)
		defer cancel()
		switch {
		case len(args) > 0:
		case *undo:
			names = fetchDeniedNames(ctx, *root)
		default:
			names = fetchPeopleNames(ctx, *root)
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

func fetchDeniedNames(ctx context.Context, root string) (names []string) {
	var reply rpc.DenyReply
	_ = call(ctx, root, http.MethodGet, rpc.LocalDeny, nil, &reply)
	for _, d := range reply.Denied {
		names = append(names, d.Name)
	}
	return names
}

func fetchPeopleNames(ctx context.Context, root string) (names []string) {
	var view rpc.LocalViewReply
	if call(ctx, root, http.MethodGet, rpc.LocalView, nil, &view) != nil {
		return nil
	}
	m, err := candmap.DecodeMap(view.Map.Payload)
	if err != nil {
		return nil
	}

	for _, p := range m.People {
		names = append(names, p.Name)
	}
	for _, p := range m.ScopedPeople {
		names = append(names, p.Name)
	}
	return names
}
