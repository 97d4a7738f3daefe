package access

import (
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/internal/unchecked"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Limits of what the master keeps of a node's search.
const (
	maxOffers  = 200
	maxNotes   = 8
	maxChecks  = 32
	maxSubject = 80 // bytes
)

func limitSearch(s *rpc.KeySearch) *rpc.KeySearch {
	if s == nil {
		return nil
	}
	c := *s
	c.Offers, c.Accounts, c.Notes = cutList(s.Offers, maxOffers, nil), cutList(s.Accounts, rpc.MaxAccountKeys, nil), cutList(s.Notes, maxNotes, nil)
	c.Unchecked = limitChecks(s.Unchecked)
	return &c
}

// exceedsLimits reports whether limitSearch drops results.
func exceedsLimits(s *rpc.KeySearch) bool {
	return s != nil && (len(s.Offers) > maxOffers || len(s.Accounts) > rpc.MaxAccountKeys || len(s.Unchecked) > maxChecks)
}

func limitChecks(list []unchecked.Check) []unchecked.Check {
	list = cutList(list, maxChecks, nil)
	for i, c := range list {
		list[i].Subject, list[i].Reason = safetext.Shorten(safetext.Line(c.Subject), maxSubject), quote(c.Reason)
	}
	return list
}

// checkOffers lists the revoked keys that sshd says it accepts, unless another exposure says why.
func (m *member) checkOffers() {
	routine := sync.OnceValue(m.indexRoutineKeys)
	for _, o := range m.heard.Report.ListUnexplainedOffers() {
		k := m.findSSHKey(o.Key)
		isExplained := func(f exposure) bool { return f.record == k && f.credential == remaining.SSHKey }
		if k == nil || !m.reported.Covers(k) || slices.ContainsFunc(m.exposures, isExplained) {
			continue
		}
		f := describeKey(k, remaining.SSHDAccepts, remaining.SSHKey)
		f.detail = "sshd at " + quote(o.AcceptedBy) + " accepts the key " + k.Fingerprint + ", which no known file has"
		f.remedies = []finding.Remedy{
			adviseOnNode(m.node.Name, "reload that sshd if its configuration has changed, or take the key out of its AuthorizedKeysCommand"),
			finding.RunInCluster("gnt-cluster remaining").WithCondition("then"),
		}
		if k.Renewed && routine()[k] {
			m.addListed(f)
			continue
		}
		m.add(f)
	}
}

// checkAccounts lists the other accounts that have a revoked key. A line counts with from=, too,
// because a demoted node keeps its address.
func (m *member) checkAccounts() {
	if m.heard.Report.Search == nil {
		return
	}
	routine := sync.OnceValue(m.indexRoutineKeys)
	for _, a := range m.heard.Report.Search.Accounts {
		k := m.findSSHKey(a.Key)
		if k == nil {
			continue
		}
		isRoutine := k.Renewed && routine()[k]
		if isRoutine && a.File == "" { // a renewal ends no connections
			continue
		}
		f := describeKey(k, remaining.OtherAccount, remaining.SSHKey)
		advice := "take the key out of that account's file"
		if a.File == "" {
			f, advice = describeKey(k, remaining.OtherAccount, remaining.Connection), "end that account's connection"
		}
		f.detail, f.account = quote(a.Describe()), " "+a.Account
		f.remedies = []finding.Remedy{adviseOnNode(m.node.Name, advice)}
		if k.Holder.Kind == remaining.Person {
			f.remedies = append(f.remedies, adviseLogout(m.node.Name, a.Account), adviseDismissal("or if the person keeps the account"))
		} else {
			f.remedies = append(f.remedies, adviseDismissal("or if whoever has a copy of the key may use the account"))
		}
		if a.Privilege == "" || isRoutine {
			m.addListed(f)
			continue
		}
		f.severity, f.account = remaining.Waiting, f.account+" privileged"
		f.cause = makeCauseID(causeAccount, m.node.UUID.String(), a.Account, k.Fingerprint, k.Version.String())
		m.add(f)
	}
}

// addListed lists an exposure that holds up nothing.
func (m *member) addListed(f exposure) {
	f.node, f.name, f.severity = m.node.UUID, m.node.Name, remaining.Listed
	m.listed = append(m.listed, f)
}

// indexRoutineKeys returns the renewed keys that no former candidate has had. Renewed alone does not
// say that: a shared key is also renewed at a demotion, and a node may be demoted after a renewal.
func (a *assessment) indexRoutineKeys() map[*state.RevokedKey]bool {
	var lastLoss, previous, current cluster.Version // of any node; of the last two renewals
	lossOf := map[cluster.NodeID]cluster.Version{}
	for _, k := range a.keys { // the oldest first
		if k.Holder.Kind != remaining.Person && !k.Renewed {
			lastLoss, lossOf[k.Node] = k.Version, k.Version
		}
	}
	routine := map[*state.RevokedKey]bool{}
	for _, k := range a.keys {
		if !k.Renewed {
			continue
		}
		if k.Version != current {
			previous, current = current, k.Version
		}
		if a.mayBeShared(k) {
			routine[k] = !lastLoss.Newer(previous)
		} else {
			routine[k] = k.Version.Newer(lossOf[k.Node])
		}
	}
	return routine
}

// mayBeShared reports whether a renewed key may be one that several candidates had. The record of a
// shared key names a node if that was the only candidate left.
func (a *assessment) mayBeShared(k *state.RevokedKey) bool {
	return k.Holder == remaining.SharedSSHKey || a.State.Params.SSHKeyMode == cluster.KeyShared
}
