package access

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/rpc"
)

// Limits of what the master keeps of a node's search.
const (
	maxOffers = 200
	maxNotes  = 8
)

func limitSearch(s *rpc.KeySearch) *rpc.KeySearch {
	if s == nil {
		return nil
	}
	return &rpc.KeySearch{Offers: cutList(s.Offers, maxOffers, nil), Accounts: cutList(s.Accounts, rpc.MaxAccountKeys, nil), Notes: cutList(s.Notes, maxNotes, nil)}
}

// checkOffers lists the revoked keys that sshd says it accepts, unless another exposure says why.
func (m *member) checkOffers() {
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
		m.add(f)
	}
}

// checkAccounts lists the other accounts that have a revoked key of a person.
func (m *member) checkAccounts() {
	if m.heard.Report.Search == nil {
		return
	}
	for _, a := range m.heard.Report.Search.Accounts {
		k := m.findSSHKey(a.Key)
		if k == nil || k.Holder.Kind != remaining.Person {
			continue
		}
		f := describeKey(k, remaining.OtherAccount, remaining.SSHKey)
		advice := "take the key out of that account's file"
		if a.File == "" {
			f, advice = describeKey(k, remaining.OtherAccount, remaining.Connection), "end that account's connection"
		}
		f.detail, f.account = quote(a.Describe()), " "+a.Account
		f.remedies = []finding.Remedy{adviseOnNode(m.node.Name, advice), adviseDismissal("or if the person keeps the account")}
		if a.Privilege == "" {
			f.node, f.name, f.severity = m.node.UUID, m.node.Name, remaining.Listed
			m.listed = append(m.listed, f)
			continue
		}
		f.severity, f.account = remaining.Waiting, f.account+" privileged"
		f.cause = makeCauseID(causeAccount, m.node.UUID.String(), a.Account, k.Fingerprint, k.Version.String())
		m.add(f)
	}
}
