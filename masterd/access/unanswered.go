package access

import (
	"cmp"
	"slices"
	"time"

	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// listUnanswered returns the access that was seen on the node earlier and has not been checked again
// since.
func (m *member) listUnanswered() []remaining.ReportedAccess {
	r := m.heard.Report
	earlier := m.Revocations.ReportedAccess[m.node.UUID]
	if r != nil {
		earlier = r.Earlier
	}

	return slices.DeleteFunc(slices.Clone(earlier), func(s remaining.ReportedAccess) bool {
		return (r != nil && m.isAnswered(s)) || slices.ContainsFunc(m.found, s.Matches)
	})
}

// isAnswered reports whether the node's last report has repeated the check that found s, so that the
// report would show this access if it still existed.
func (m *member) isAnswered(s remaining.ReportedAccess) bool {
	r := m.heard.Report
	k := m.findSSHKey(s.Key)
	isInAccount := s.Reason == remaining.OtherAccount || s.Account != ""
	hasKeyFiles := len(r.RootKeys.Problems) == 0
	hasLogins := len(r.Logins.Problems) == 0
	hasAccount := hasKeyFiles && r.Search != nil && !r.isSearchCut && !r.hasGap(fault.UncheckedHome, s.Account)
	if s.Key != "" {
		hasKeyFiles = hasKeyFiles && !r.mayOmitLine(s.Key)
		hasAccount = hasAccount && !r.mayOmitAccount(s.Key)
	}

	switch {
	case s.Reason == remaining.SSHDAccepts:
		offer, isOffered := r.findOffer(s.Key)
		if !isOffered && slices.Contains(r.Named, s.Key) {
			// The master asked the node to test this key against sshd, but the node has lost its copy
			// of the public key, for example by joining the cluster again. Rely on the node's key files
			// instead, provided that sshd has no other source of keys.
			return hasKeyFiles && !r.RootKeys.OtherKeys && r.Search != nil && !r.hasGap(fault.UncheckedSSHD, "")
		}
		isJudged := k != nil && m.reported.Covers(k)
		return offer.Refused || (offer.AcceptedBy != "" && isJudged)
	case isInAccount && s.Credential == remaining.SSHKey:
		return hasAccount
	case isInAccount, s.Reason == remaining.Unknown:
		return hasAccount && hasLogins && !r.hasGap(fault.UncheckedConnection, s.Account)
	case s.Credential == remaining.SSHKey:
		return hasKeyFiles
	case s.Credential == remaining.Process:
		return hasLogins && !r.hasGap(fault.UncheckedProcesses, "")
	case s.Reason == remaining.MachineKey:
		// A connection with another machine's own SSH key was seen earlier. Any unidentified connection
		// may still use that key, and no other check would report the possibility. So require that all
		// connections are identified.
		return hasLogins && !slices.ContainsFunc(r.Logins.Connections, isUnidentified)
	}
	return hasLogins
}

// hasGap reports whether a check of the given kind produced no result for account, or for any account
// if account is "". A failed check that does not specify a single account applies to all accounts.
func (r *Report) hasGap(kind fault.UncheckedKind, account string) bool {
	return slices.ContainsFunc(r.listChecks(), func(c fault.Unchecked) bool {
		wasRead := c.Lasting == fault.SiteCertAuthority
		return c.Kind == kind && !wasRead && (account == "" || c.Subject == account || !userName().MatchString(c.Subject))
	})
}

// findOffer returns the result of testing the key with this fingerprint against the node's sshd. ok is
// false if the report has no test of that key.
func (r *Report) findOffer(fingerprint string) (_ rpc.KeyOffer, ok bool) {
	for _, o := range cmp.Or(r.Search, &rpc.KeySearch{}).Offers {
		if o.Key == fingerprint {
			return o, true
		}
	}
	return rpc.KeyOffer{}, false
}

// checkUnanswered handles access that an earlier report found on the node. Such access stays on the
// list of remaining access until the node has repeated the check.
func (m *member) checkUnanswered() {
	m.unanswered = m.listUnanswered()
	for _, s := range m.unanswered {
		for _, f := range m.restoreAccessPaths(s) {
			f.isUnanswered = true
			f.detail += "; the node has not checked that since"
			f.remedies = m.adviseCheck("gnt-cluster remaining")
			if !m.heard.Answers {
				f.remedies = m.adviseContact()
			} else if m.mayNeverAnswer(s) {
				f.severity = cmp.Or(f.severity, remaining.Waiting)
				f.remedies = append(f.remedies, adviseDismissal("or if you have made sure that this access has ended"))
			}

			if f.severity == remaining.Listed {
				m.addListed(f)
			} else {
				m.add(f)
			}
		}
	}
}

// mayNeverAnswer concerns access s that an earlier check found on the node. It returns true if the node
// has failed to repeat the check, and false if the check is merely pending.
//
// A failed check may never succeed, so the administrator must be able to dismiss the access. A
// reinstalled node, for example, has no copy of the revoked key to test.
func (m *member) mayNeverAnswer(s remaining.ReportedAccess) bool {
	r := m.heard.Report
	if r == nil {
		return false
	}
	_, isOffered := r.findOffer(s.Key)
	return s.Reason != remaining.SSHDAccepts || !isOffered || r.hasGap(fault.UncheckedSSHD, "")
}

// restoreAccessPaths converts s, a saved record of access seen on the node, back into access paths. The
// paths have no remedies, and are merged into the same entries as when the node reported the access. The
// result is empty if the access has expired or has been granted again.
func (m *member) restoreAccessPaths(s remaining.ReportedAccess) (list []accessPath) {
	var expiry time.Time
	if s.Expires != 0 {
		expiry = time.Unix(s.Expires, 0)
	}

	switch k := m.findSSHKey(s.Key); {
	case m.hasPassedOn(m.node.UUID, expiry):
	case s.Reason == remaining.MachineKey:
		for _, lost := range m.getRootKeySearch().lost[s.Key] {
			if !lost.belongsTo(m.node) {
				list = append(list, m.getRootKeySearch().placeKey(lost, m.node, s.Credential, s.Account))
			}
		}
	case k == nil:
	case s.Reason == remaining.LeftRunning && m.isOfCandidate(k):
	default:
		f := describeKey(k, s.Reason, s.Credential)
		f.node = m.node.UUID
		f.severity = s.Severity
		f.cause = s.Cause
		if s.Reason == remaining.OtherAccount {
			m.placeInAccount(&f, s.Account)
		}
		list = append(list, f)
	}

	for i := range list {
		list[i].detail = s.Detail
		list[i].setExpiry(expiry, m.Clocks.FindMargin(m.node.UUID))
	}
	return list
}
