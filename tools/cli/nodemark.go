package cli

import (
	"context"

	"rolekey/masterd/rapi/wire"
)

// confirmUnmarking asks before a node that is or was in a scope becomes master capable, and notes
// the consent in the request. If the node cannot be read, the job says why, or refuses.
func (a *app) confirmUnmarking(ctx context.Context, s submission, node string, m *wire.NodeModify) error {
	if m.MasterCapable == nil || !*m.MasterCapable || m.Force || a.client.IsRemote() {
		return nil
	}
	var d wire.NodeDetails
	if err := a.client.Get(ctx, buildNodePath(node, "/details"), &d); err == nil && d.WasScoped {
		m.Force = true
	}
	if !m.Force || s.dryRun {
		return nil
	}
	a.printWarning("WARNING: Node %s is or was in a scope. Scoped people were root there, and what they left behind is root on all nodes once it is a master candidate.", node)
	a.printWarning("Unless you trust them with that, install the machine again first. They lose their access to it.")
	return a.requireConfirmation("Make " + node + " master capable? (--force does not ask.)")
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
