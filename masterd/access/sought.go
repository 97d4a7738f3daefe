package access

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A node can have more SSH keys than its report can list. The master then names the keys that it is
// looking for, and the node lists their lines first. Such a report proves the absence only of the keys
// that the request has named.

// ListSoughtKeys returns the keys that the master looks for on a node whose report is truncated.
//
// The revoked keys include those with a future expiry date, and the own keys of machines that have lost
// their role. The valid keys are those of people, candidates and the other machines. Dry runs, verify, and
// removals while the node is down depend on the valid keys.
func ListSoughtKeys(in Input) *rpc.SoughtKeys {
	s := &rpc.SoughtKeys{Revoked: slices.Collect(maps.Keys(in.indexLostKeys()))}
	for i := range in.Revocations.Keys {
		if k := &in.Revocations.Keys[i]; !k.IsRevoked(in.findLaterTime()) {
			s.Revoked = append(s.Revoked, k.Fingerprint)
		}
	}
	s.Revoked = append(s.Revoked, listSSHFingerprints(newAssessment(in).keys)...)

	addValid := func(keys []cluster.SSHKey) {
		for _, k := range keys {
			s.Valid = append(s.Valid, k.Fingerprint())
		}
	}
	for _, p := range in.State.Admins {
		addValid(p.SSH)
	}
	for _, c := range in.State.HeadMap().Candidates {
		addValid(c.SSH)
	}
	for _, machine := range in.RootKeys {
		s.Valid = slices.AppendSeq(s.Valid, maps.Keys(machine.Files))
	}

	s.Sort()
	s.Valid = slices.DeleteFunc(s.Valid, s.HasRevoked)
	return s
}

func listSSHFingerprints(keys []*state.RevokedKey) (list []string) {
	for _, k := range keys {
		if k.Credential == remaining.SSHKey {
			list = append(list, k.Fingerprint)
		}
	}
	return list
}

// wasSought reports whether a truncated list in r has all lines of the key with this fingerprint, unless
// r reports a problem. lacksValid is the list's field LacksValid.
func (r *Report) wasSought(fingerprint string, lacksValid bool) bool {
	return r.Sought.HasRevoked(fingerprint) || (!lacksValid && r.Sought.HasValid(fingerprint))
}

// mayOmitLine reports whether root may have a line with this key that the truncation has cut from r.
func (r *Report) mayOmitLine(fingerprint string) bool {
	return r.RootKeys.Truncated && !r.wasSought(fingerprint, r.RootKeys.LacksValid)
}

// mayOmitAccount is like mayOmitLine for the other accounts. A key that the node has tested against sshd
// is not omitted, because the node knows by itself that the key is revoked, and lists such keys first.
func (r *Report) mayOmitAccount(fingerprint string) bool {
	if r.Search == nil || !r.Search.Truncated || r.wasSought(fingerprint, r.Search.LacksValid) {
		return false
	}
	_, isOffered := r.findOffer(fingerprint)
	return !isOffered
}

// MissesKeys reports whether r answers a request that named keys, and may omit one of the given keys. A
// new request would name the keys that have been revoked since. r may be nil.
func (r *Report) MissesKeys(keys map[string]string) bool {
	return r != nil && r.Sought != nil && slices.ContainsFunc(slices.Collect(maps.Keys(keys)), r.mayOmit)
}

func (r *Report) mayOmit(fingerprint string) bool {
	return r.mayOmitLine(fingerprint) || r.mayOmitAccount(fingerprint)
}

// missesMachineKeys reports whether the node's last report may omit the own key of a machine that has lost
// its role, although a new report would not.
func (m *member) missesMachineKeys() bool {
	r := m.heard.Report
	return r != nil && r.Sought != nil && slices.ContainsFunc(m.listLostMachineKeys(), r.mayOmit)
}

func (a *assessment) listLostMachineKeys() []string {
	return slices.Collect(maps.Keys(a.getRootKeySearch().lost))
}

// checkOmittedLines records, with the reason Unknown, the pending revocations whose keys a truncated
// report was not asked for. The request has named the keys of all completed revocations.
func (m *member) checkOmittedLines() {
	r := m.heard.Report
	if len(r.RootKeys.Problems) > 0 {
		return // checkCompleteness treats all keys as unchecked
	}

	for _, k := range m.pending {
		if m.mustRefuse(k) && r.mayOmitLine(k.Fingerprint) && m.isJudgedByReport(k) {
			m.add(m.describeUnknown(k, "root has more keys than a report lists, and the node has not searched them for this key"))
		}
	}
}

// noteOmitted records node m as not checked if the truncation of its report r may hide one of the keys.
// listKeys returns their fingerprints, and is called only for a truncated report.
func (all gaps) noteOmitted(m *member, r *Report, listKeys func() []string) {
	if !r.IsTruncated() {
		return
	}

	notePlace := func(g gap, reason string) {
		if place := (gapPlace{node: m.node.Name, reason: reason}); !slices.Contains(all[g], place) {
			all.notePlace(g, place)
		}
	}
	keys := listKeys()
	if !r.hasProblems() && slices.ContainsFunc(keys, r.mayOmitLine) {
		notePlace(gapNoReport, "root has more keys than a report lists")
	}
	if slices.ContainsFunc(keys, r.mayOmitAccount) {
		notePlace(gapNotSearched, "the other accounts have more keys than a report lists")
	}
}
