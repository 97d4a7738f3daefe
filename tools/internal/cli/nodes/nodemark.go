package nodes

import (
	"context"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
)

// confirmUnmarking asks before a node that is or was in a scope becomes master capable, and notes
// the consent in the request. If the node cannot be read, the job says why, or refuses.
func confirmUnmarking(ctx context.Context, a *core.App, s jobrun.Submission, node string, m *wire.NodeModify) error {
	if m.MasterCapable == nil || !*m.MasterCapable || m.Force || a.Client.IsRemote() {
		return nil
	}
	var d wire.NodeDetails
	if err := a.Client.Get(ctx, core.BuildNodePath(node, "/details"), &d); err == nil && d.WasScoped {
		m.Force = true
	}
	if !m.Force || s.DryRun {
		return nil
	}
	a.PrintWarning("WARNING: Node %s is or was in a scope. Scoped people were root there, and what they left behind is root on all nodes once it is a master candidate.", node)
	a.PrintWarning("Unless you trust them with that, install the machine again first. They lose their access to it.")
	return a.RequireConfirmation("Make " + node + " master capable? (--force does not ask.)")
}

// describeIsolation says whether a node can be in a scope.
func describeIsolation(d wire.NodeDetails) string {
	switch d.Isolation {
	case "":
		return "none"
	case "confirmed":
		return "confirmed (the node has yet to report that it has no candidate's state)"
	case "ending":
		return "ending (the node has yet to confirm that the sessions of scoped people have ended)"
	}
	return d.Isolation
}
