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

// The master waits 5 s for an access report. The search for keys is cut short before that, because an sshd
// or a home directory that hangs would otherwise make the whole node count as unreachable.
const (
	accessReportTime = 4500 * time.Millisecond // from the start of the report to the end of the search
	minSearchTime    = time.Second             // for the search, even if the other parts were slow
)

// serveAccess reports the ways into root's account that the map does not control.
func (m *member) serveAccess(ctx context.Context, q *rpc.Request) (any, error) {
	return m.reportAccess(ctx, q.Arg() == rpc.SearchAgain), nil
}

// reportAccess collects the evidence of who can still act as root on this node: root's key files, the open
// sessions, the local denials, and a search for revoked keys in other places. With searchAgain, that search
// refreshes its cached results; see package keysearch.
//
// The report has no conclusion; the master, noded deny and noded check draw their own. A check that fails
// must appear in the report, so that they do not take it for a check that found nothing.
func (m *member) reportAccess(ctx context.Context, searchAgain bool) rpc.AccessReport {
	began := time.Now()
	ctx = m.sshd.ShareEndpoints(ctx)
	// The version comes first, so that the report is at least as new as it says.
	out := rpc.AccessReport{Version: m.view().At()}
	out.RootKeys = m.listRootKeys(ctx)
	out.Logins = m.reportLogins(ctx)
	out.Denied = m.denied.List()
	timeLeft := slack.Add(accessReportTime) - time.Since(began)
	ctx, cancel := context.WithTimeout(ctx, max(timeLeft, slack.Add(minSearchTime)))
	defer cancel()
	out.Search = m.searchKeys(ctx, searchAgain, &out.RootKeys)
	return out
}

// searchKeys offers the revoked keys to sshd, and meanwhile looks for them in other accounts. If an account
// that can become root trusts a certificate authority, searchKeys adds that to the sources of keys in root.
func (m *member) searchKeys(ctx context.Context, again bool, root *rpc.RootKeysReply) *rpc.KeySearch {
	v, out := m.view(), &rpc.KeySearch{NodeKeys: true}
	set, err := m.sshd.Settings(ctx)
	canSearch := err == nil && v.Map != nil && !m.cfg.simulated
	if !canSearch {
		return out // listRootKeys reports an error of the settings
	}
	lost := keysearch.Lost{
		People:         m.ssh.ListLostKeys(v, m.trust()),
		Nodes:          m.ssh.ListLostNodeKeys(v, m.trust()),
		HasOtherSource: root.OtherKeys,
		ListValid:      func() []cluster.SSHKey { return m.ssh.ListUnrestrictedKeys(set) },
	}
	isRootsFile := func(path string) bool { return slices.Contains(set.Reads(), path) }
	var offers task.Fanout
	offers.Go(func() { out.Offers, out.Unchecked = m.offers.Ask(ctx, m.sshd, lost, again) })
	found := m.accounts.Search(ctx, keysearch.Query{
		Paths:       m.cfg.Paths,
		Root:        set.Account,
		Lost:        lost,
		IsPersonKey: m.ssh.IsPersonKey,
		Connections: m.logins.ListOtherAccounts(ctx),
		Again:       again,
		ListFiles: func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error) {
			files, err := m.sshd.ListKeyFilesOf(ctx, a, groups)
			return slices.DeleteFunc(files, isRootsFile), err
		},
	})
	offers.Wait()
	m.accounts.AddSources(root)
	out.Accounts, out.Unchecked = found.Keys, slices.Concat(out.Unchecked, found.Unchecked)
	out.Notes = keysearch.FormatNotes(out.Unchecked)
	return out
}

// serveRootKeys reports the keys that open root's account independently of the map. A node in a scope also
// reports which private keys root has, because a person could use them to reach nodes outside the scope.
func (m *member) serveRootKeys(ctx context.Context, _ *rpc.Request) (any, error) {
	out := m.listRootKeys(ctx)
	m.accounts.AddSources(&out)
	v := m.view()
	isInScope := v.Map != nil && v.Map.IsScopeNode(m.id.Node)
	if isInScope {
		if set, err := m.sshd.Settings(ctx); err == nil { // listRootKeys reports the error
			out.Private = report.ListPrivateKeys(set.Account.Home)
		}
	}
	return out, nil
}

// listRootKeys lists the keys in root's key files that Rolekey did not write. If sshd does not tell sessions
// which key opened them, the field Sessions says why.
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
