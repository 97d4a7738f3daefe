package noded

import (
	"context"

	"rolekey/noded/report"
	"rolekey/rpc"
)

// serveAccess reports the ways into root's account that the map does not control.
func (m *member) serveAccess(ctx context.Context, _ *rpc.Request) (any, error) {
	// The version comes first, so that the report is at least as new as it says.
	out := rpc.AccessReport{Version: m.view().At()}
	out.RootKeys = m.listRootKeys(ctx)
	out.Logins = m.reportLogins(ctx)
	out.Denied = m.denied.List()
	return out, nil
}

// serveRootKeys reports which keys open root's account apart from the map, and on a node in a scope
// with which keys root may log in to others.
func (m *member) serveRootKeys(ctx context.Context, _ *rpc.Request) (any, error) {
	out := m.listRootKeys(ctx)
	if v := m.view(); v.Map != nil && v.Map.IsScopeNode(m.id.Node) {
		if set, err := m.sshd.Settings(ctx); err == nil { // out has the error
			out.Private = report.ListPrivateKeys(set.Account.Home)
		}
	}
	return out, nil
}

func (m *member) listRootKeys(ctx context.Context) rpc.RootKeysReply {
	out := m.ssh.RootKeys(ctx)
	switch tells, err := m.command.Tells(); {
	case err != nil:
		out.Sessions = err.Error()
	case !tells:
		out.Sessions = "noded cannot ask sshd for its configuration"
	}
	return out
}
