package noded

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/accessquery"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/internal/keysearch"
	"rolekey/noded/internal/late"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/report"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Every release of the master waits 5 s for an access report. A check that is not complete before that
// counts as not made, because the whole node would otherwise count as unreachable.
const (
	accessReportTime = 4500 * time.Millisecond
	minSearchTime    = time.Second // even if the other checks hang
	// headStart is how long a check runs alone. Each profits from the one before: sessions are judged by
	// the present configuration of sshd, and are not mixed with the connections of the search.
	headStart = 400 * time.Millisecond
)

// accessChecks are the three checks of a report.
type accessChecks struct {
	rootKeys late.Check[enforced, rpc.RootKeysReply]
	logins   late.Check[enforced, rpc.LoginsReport]
	search   late.Check[enforced, rpc.KeySearch]
	found    atomic.Pointer[rpc.KeySearch] // by the last search that has ended
}

// enforced is the map that a node holds, and whether authorized_keys follows it.
type enforced struct {
	version   cluster.Version
	isWritten bool
}

// serveAccess reports the ways into root's account that the map does not control.
func (m *member) serveAccess(ctx context.Context, q *rpc.Request) (any, error) {
	return m.reportAccess(ctx, accessquery.Parse(q.HTTP.URL.Query())), nil
}

// reportAccess collects the evidence of who can still act as root on this node: root's key files, the open
// sessions, the local denials, and a search for revoked keys in other places. The query says which
// of its cached results that search must refresh; see package keysearch.
//
// The report has no conclusion; the master, noded deny and noded check draw their own. A check that fails
// must appear in the report, so that they do not take it for a check that found nothing.
func (m *member) reportAccess(ctx context.Context, q accessquery.Query) rpc.AccessReport {
	deadline := time.Now().Add(slack.Add(accessReportTime))
	v := m.view()
	c := &m.checks
	// The version comes first, so that the report is at least as new as it says.
	out := rpc.AccessReport{Version: v.At(), Denied: m.denied.List()}
	basis := enforced{v.At(), m.upkeep.Follows(v)}
	ctx = proctable.WithLook(m.sshd.ShareEndpoints(ctx), proctable.BeginFull())

	rootKeys := c.rootKeys.Begin(ctx, basis, q.Again, m.listRootKeys)
	_ = wake.Pause(ctx, headStart, rootKeys.Done()) // the checks do not end with ctx
	logins := c.logins.Begin(ctx, basis, q.Again, m.logins.Report)
	_ = wake.Pause(ctx, headStart, logins.Done())

	search := c.search.Begin(ctx, basis, q.Again || len(q.Keys) > 0, func(ctx context.Context) rpc.KeySearch {
		hasOtherSource := true
		// That check finds the other sshd, whose key files the search must read.
		_ = wake.Pause(ctx, time.Until(deadline)-minSearchTime, rootKeys.Done())
		if rootKeys.HasEnded() {
			root, err := rootKeys.Await(deadline)
			hasOtherSource = root.OtherKeys || err != nil
		}

		found := m.searchKeys(ctx, q, hasOtherSource)
		c.found.Store(found)
		return *found
	})

	var err error
	if out.RootKeys, err = rootKeys.Await(deadline); err != nil {
		out.RootKeys.Problems = []string{"root's key files were not checked: " + err.Error()}
	}
	if out.Logins, err = logins.Await(deadline); err != nil {
		out.Logins = rpc.LoginsReport{Connections: []rpc.SSHConnection{}, Problems: []string{"SSH sessions were not checked: " + err.Error()}}
	}

	found, err := search.Await(deadline)
	out.Search = &found
	if err != nil {
		out.Search = keysearch.DescribeUnfinished(c.found.Load(), err)
	}

	m.accounts.AddSources(&out.RootKeys)
	return out
}

func (m *member) listLostKeys(v *candmap.View) keysearch.Lost {
	return keysearch.Lost{People: m.ssh.ListLostKeys(v, m.trust()), Nodes: m.ssh.ListLostNodeKeys(v, m.trust())}
}

// searchKeys offers the revoked keys to sshd, and meanwhile looks for them in other accounts.
func (m *member) searchKeys(ctx context.Context, q accessquery.Query, hasOtherSource bool) *rpc.KeySearch {
	v := m.view()
	out := &rpc.KeySearch{NodeKeys: true}
	set, err := m.sshd.Settings(ctx)
	canSearch := err == nil && v.Map != nil && !m.cfg.simulated
	if !canSearch {
		return out // listRootKeys reports an error of the settings
	}

	lost := m.listLostKeys(v)
	lost.HasOtherSource = hasOtherSource
	lost.ListValid = func() []cluster.SSHKey { return m.ssh.ListUnrestrictedKeys(set) }
	isRootsFile := func(path string) bool { return slices.Contains(set.Reads(), path) }

	var offers task.Fanout
	offers.Go(func() { out.Offers, out.Unchecked = m.offers.Ask(ctx, m.sshd, lost, q) })

	found := m.accounts.Search(ctx, keysearch.Query{
		Paths:       m.cfg.Paths,
		Root:        set.Account,
		Lost:        lost,
		IsPersonKey: m.ssh.IsPersonKey,
		Connections: m.logins.ListOtherAccounts(ctx),
		Again:       q.Again,
		ListFiles: func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error) {
			files, err := m.sshd.ListKeyFilesOf(ctx, a, groups)
			return slices.DeleteFunc(files, isRootsFile), err
		},
	})

	offers.Wait()
	out.Accounts = found.Keys
	out.Unchecked = slices.Concat(out.Unchecked, found.Unchecked)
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
