package auditlog

import (
	"context"
	"net/url"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// searchStatus is what a terminal shows that the command is waiting for.
const searchStatus = "the search of the audit logs"

// noMasterCodes are the codes of the errors which mean that this machine cannot act as the master. A
// refusal of permission is not among them.
var noMasterCodes = []cluster.Code{
	cluster.CodeUnavailable, cluster.CodeLocked, cluster.CodeNoQuorum, cluster.CodeNotMaster, cluster.CodeNoMap,
}

// fetchAnswer sends a GET request to the master, and decodes the response into answer. If this machine
// cannot act as the master, fetchAnswer calls searchHere instead, which must fill in answer. It never
// does so if the user has selected a connection, because that may lead to another cluster.
func fetchAnswer[T any](ctx context.Context, a *core.App, path string, parameters url.Values, answer *T, searchHere func(machine) error) error {
	showWait := a.Client.ShowWait
	a.Client.ShowWait = func(string) func() { return a.ShowWait(searchStatus) }
	err := a.Client.Get(ctx, path+"?"+parameters.Encode(), answer)
	a.Client.ShowWait = showWait

	code := cluster.CodeOf(err)
	isLocal := !a.Client.IsRemote() && !a.Client.FollowsMaster()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !isLocal || !slices.Contains(noMasterCodes, code):
		return err
	}

	m, ok := describeMachine(ctx, a, code)
	if !ok || !m.isSelectedBy(parameters["node"]) {
		return err
	}
	defer a.ShowWait(searchStatus)()
	return searchHere(m)
}

// namesTimeout is the timeout for fetching the names of the nodes.
const namesTimeout = 2 * time.Second

// fetchNodeNames returns the names of the nodes, keyed by their UUIDs. The map is empty if the master
// does not answer.
func fetchNodeNames(ctx context.Context, a *core.App) map[string]string {
	ctx, cancel := console.WithPatience(ctx, namesTimeout)
	defer cancel()

	var nodes []wire.Node
	_ = a.Client.GetOnce(ctx, "/2/nodes?bulk=1", &nodes) // on error, the table shows UUIDs

	names := map[string]string{}
	for _, n := range nodes {
		names[n.UUID.String()] = string(n.Name)
	}
	return names
}
