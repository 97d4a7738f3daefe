package access

import (
	"slices"
	"sync"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// checkOffers records the revoked keys that the node's sshd accepted when noded tested them. It skips a
// key if an earlier check has already found why the key works.
func (m *member) checkOffers() {
	routine := sync.OnceValue(m.indexRoutineKeys)
	for _, o := range m.heard.Report.ListUnexplainedOffers() {
		k := m.findSSHKey(o.Key)
		isExplained := func(f accessPath) bool { return f.record == k && f.credential == remaining.SSHKey }
		needsEntry := k != nil && m.reported.Covers(k) && !slices.ContainsFunc(m.accessPaths, isExplained)
		if !needsEntry {
			continue
		}

		f := describeKey(k, remaining.SSHDAccepts, remaining.SSHKey)
		f.detail = "sshd at " + quote(o.AcceptedBy) + " accepts the key " + k.Fingerprint + ", which no known file has"
		f.remedies = []finding.Remedy{
			adviseOnNode(m.node.Name,
				"reload that sshd if its configuration has changed, or take the key out of its AuthorizedKeysCommand"),
			finding.RunInCluster("gnt-cluster remaining").WithCondition("then"),
		}

		isRoutine := k.Renewed && routine()[k]
		if isRoutine {
			m.addListed(f)
			continue
		}
		m.add(f)
	}
}

// checkAccounts records the revoked keys that give access to accounts other than root on the node. It
// includes key lines that are restricted with from=, because a demoted node keeps its address.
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
		credential, advice := classifyAccountKey(a)
		mayStayOpen := isRoutine && credential == remaining.Connection // a key renewal does not close connections
		if mayStayOpen {
			continue
		}

		f := describeKey(k, remaining.OtherAccount, credential)
		f.detail = quote(a.Describe())
		f.remedies = []finding.Remedy{adviseOnNode(m.node.Name, advice)}
		switch {
		case k.Holder.Kind == remaining.Person && a.Account == "root":
			// Root is another account if Rolekey manages a shared one. adviseLogout spares root's sessions.
			f.remedies = append(f.remedies, adviseDismissal("or if the person keeps the account"))
		case k.Holder.Kind == remaining.Person:
			f.remedies = append(f.remedies,
				adviseLogout(m.node.Name, a.Account), adviseDismissal("or if the person keeps the account"))
		default:
			f.remedies = append(f.remedies, adviseDismissal("or if whoever has a copy of the key may use the account"))
		}

		if a.Privilege != "" && !isRoutine {
			f.severity = remaining.Waiting
		}
		m.placeInAccount(&f, a.Account)
		if f.severity == remaining.Waiting {
			m.add(f)
		} else {
			m.addListed(f)
		}
	}
}

// classifyAccountKey returns SSHKey if the key was found in an account's key file, or Connection if it
// was found in an open connection to the account. It also returns advice on how to close that access.
func classifyAccountKey(a rpc.AccountKey) (credential remaining.Credential, advice string) {
	if a.File == "" {
		return remaining.Connection, "end that account's connection"
	}
	return remaining.SSHKey, "take the key out of that account's file"
}

// placeInAccount assigns the access f to the given Unix account, so that each account gets its own
// entry in the list of remaining access.
//
// The severity Waiting in f means that the account can become root. In that case, placeInAccount also
// sets f.cause to an ID by which the administrator can dismiss this key in this account.
func (m *member) placeInAccount(f *accessPath, account string) {
	f.account = account
	f.qualifier = " " + account
	if f.severity == remaining.Waiting {
		f.qualifier += " privileged"
		f.cause = m.chooseID(f.record, m.node.UUID, func(suffix string) string {
			return makeCauseID(causeAccount, m.node.UUID.String(), account, f.record.Fingerprint, f.record.Version.String()+suffix)
		})
	}
}
