package noded

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/internal/keysearch"
	"rolekey/noded/report"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// The search ends in time for the master, which waits 5 s for a report. Otherwise a silent sshd or home
// would make the node count as silent.
const (
	accessReportTime = 4500 * time.Millisecond
	minSearchTime    = time.Second
)

// serveAccess reports the ways into root's account that the map does not control.
func (m *member) serveAccess(ctx context.Context, q *rpc.Request) (any, error) {
	return m.reportAccess(ctx, q.Arg() == rpc.SearchAgain), nil
}

// reportAccess takes the inventory by which the master, noded deny and noded check judge.
func (m *member) reportAccess(ctx context.Context, searchAgain bool) rpc.AccessReport {
	began := time.Now()
	ctx = m.sshd.ShareEndpoints(ctx)
	// The version comes first, so that the report is at least as new as it says.
	out := rpc.AccessReport{Version: m.view().At()}
	out.RootKeys = m.listRootKeys(ctx)
	out.Logins = m.reportLogins(ctx)
	out.Denied = m.denied.List()
	ctx, cancel := context.WithTimeout(ctx, max(slack.Add(accessReportTime)-time.Since(began), slack.Add(minSearchTime)))
	defer cancel()
	out.Search = m.searchKeys(ctx, searchAgain, &out.RootKeys)
	return out
}

// searchKeys asks sshd about lost keys, and looks for them in other accounts. It adds the sources of
// keys that it finds there to root.
func (m *member) searchKeys(ctx context.Context, again bool, root *rpc.RootKeysReply) *rpc.KeySearch {
	v, out := m.view(), &rpc.KeySearch{NodeKeys: true}
	set, err := m.sshd.Settings(ctx)
	if err != nil || v.Map == nil || m.cfg.simulated {
		return out // the list of root's keys has the error
	}
	lost := keysearch.Lost{People: m.ssh.ListLostKeys(v, m.trust()), Nodes: m.ssh.ListLostNodeKeys(v, m.trust()), HasOtherSource: root.OtherKeys}
	lost.ListValid = func() []cluster.SSHKey { return m.ssh.ListUnrestrictedKeys(set) }
	var offers task.Fanout
	offers.Go(func() { out.Offers, out.Unchecked = m.offers.Ask(ctx, m.sshd, lost, again) })
	found := m.accounts.Search(ctx, keysearch.Query{
		Paths: m.cfg.Paths, Root: set.Account, Lost: lost, IsPersonKey: m.ssh.IsPersonKey, Connections: m.logins.ListOtherAccounts(ctx), Again: again,
		ListFiles: func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error) {
			files, err := m.sshd.ListKeyFilesOf(ctx, a, groups)
			return slices.DeleteFunc(files, func(path string) bool { return slices.Contains(set.Reads(), path) }), err
		},
	})
	offers.Wait()
	m.accounts.AddSources(root)
	out.Accounts, out.Unchecked = found.Keys, slices.Concat(out.Unchecked, found.Unchecked)
	out.Notes = keysearch.FormatNotes(out.Unchecked)
	return out
}

// serveRootKeys reports which keys open root's account apart from the map, and on a node in a scope
// with which keys root may log in to others.
func (m *member) serveRootKeys(ctx context.Context, _ *rpc.Request) (any, error) {
	out := m.listRootKeys(ctx)
	m.accounts.AddSources(&out)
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
