package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/backup"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/clusterwide"
	"rolekey/tools/internal/cli/core"
)

// followLimit is how long a restore waits for the nodes that answered it.
const followLimit = 30 * time.Second

// finishDryRestore prints the plan. It fails unless backup, recovery key and nodes fit together.
func finishDryRestore(a *core.App, h backup.Header, plan rpc.RecoverReply) error {
	r, printf := plan.Restore, a.PrintData
	if a.AsJSON {
		if err := a.PrintJSON(plan); err != nil {
			return err
		}
		printf = a.PrintResult
	}
	if r.Interrupted {
		return cluster.Errorf(cluster.CodeConflict, "an interrupted restore is committed on this machine").WithHint("run the command without --dry-run to complete it")
	}
	printRestore(a, printf, h, plan)
	for _, refusal := range r.Refusals {
		if !refusal.Reason.IsExpectedInRehearsal() {
			return refusal.Error
		}
		printf("Without --dry-run, the command would refuse, because %s.", refusal.Error.Message)
	}
	switch {
	case len(r.NotFollowing) > 0:
		return &core.ExitError{Code: core.ExitPending, Text: "Nothing was changed. Not all nodes would follow the restored cluster."}
	case len(r.Confirmed) == 0 || len(r.Newer) > 0:
		printf("Nothing was changed. The backup can be restored, but it is not known whether its people and nodes are current.")
	default:
		printf("Nothing was changed. Backup, recovery key and the nodes that answered fit together.")
	}
	return nil
}

// finishRestore waits until this node is master, and until the nodes that answered follow it.
func finishRestore(ctx context.Context, a *core.App, done rpc.RecoverReply) error {
	clusterwide.WarnOfMachine(ctx, a)
	if err := clusterwide.AwaitReady(ctx, a); err != nil {
		return err
	}
	r := done.Restore
	maps.Copy(r.NotFollowing, awaitFollowers(ctx, a, done))
	warnOfNotFollowing(a, "does not follow", r)
	if len(r.NotFollowing) == 0 && len(r.Confirmed) > 0 {
		return printRecovered(a, "The cluster works again", done)
	}
	err := printRecovered(a, "The cluster is restored", done)
	if err == nil && len(r.NotFollowing) > 0 {
		err = &core.ExitError{Code: core.ExitPending, Text: "Not all nodes that answered follow the restored cluster."}
	}
	return err
}

// awaitFollowers returns the nodes that are expected to follow and have not confirmed a map of the
// restored cluster in time, each with the reason.
func awaitFollowers(ctx context.Context, a *core.App, done rpc.RecoverReply) map[cluster.Name]string {
	ctx, cancel := slack.WithTimeout(ctx, followLimit)
	defer cancel()
	defer a.ShowWait("the nodes to follow")()
	late := map[cluster.Name]string{}
	for _, n := range done.Nodes {
		if isExpected := n.Name != done.Node && done.Restore.NotFollowing[n.Name] == ""; isExpected && !n.Version.IsZero() {
			late[n.Name] = "the master has not said which map it holds; see gnt-cluster map"
		}
	}
	_ = task.Retry(ctx, task.Backoff{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}, func() (bool, error) { // late has the result
		var m wire.Map
		if a.Client.Get(ctx, "/2/map", &m) == nil {
			for _, n := range m.Nodes {
				if n.Epoch == done.Version.Epoch {
					delete(late, n.Name)
				} else if late[n.Name] != "" {
					late[n.Name] = fmt.Sprintf("%s; run noded status on it", cmp.Or(n.Problem, "it has not confirmed the new map"))
				}
			}
		}
		return len(late) == 0, nil
	})
	return late
}
