package access

import (
	"slices"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// returnedCredentials has the kinds of returned access that are credentials. The others are
// settings and unproven claims.
var returnedCredentials = map[state.ReturnedKind]remaining.Credential{
	state.ReturnedSSHKey:      remaining.SSHKey,
	state.ReturnedFrom:        remaining.SSHKey,
	state.ReturnedUntil:       remaining.SSHKey,
	state.ReturnedScope:       remaining.SSHKey,
	state.ReturnedOptions:     remaining.SSHKey,
	state.ReturnedMark:        remaining.Certificate,
	state.ReturnedRecipient:   remaining.RecipientKey,
	state.ReturnedUnlockKey:   remaining.RecipientKey,
	state.ReturnedRecoveryKey: remaining.RecoveryKey,
	state.ReturnedCertificate: remaining.Certificate,
	state.ReturnedMember:      remaining.Certificate,
	state.ReturnedCandidate:   remaining.Certificate,
	state.ReturnedPassword:    remaining.Password,
	state.ReturnedPersonGrant: remaining.Grant,
	state.ReturnedGrants:      remaining.Grant,
}

// Unrecorded is what the master knows about a recovery below feature level 7, of which the state
// has no record.
type Unrecorded struct {
	Maps    []OverruledMap
	Unheard []string // the sorted names of nodes that may hold others
}

// OverruledMap is a verified map that the recovery did not know.
type OverruledMap struct {
	*state.Overruled
	Disputed bool // root has not run noded trust on a node that held it
}

// findReturned returns what the maps had revoked. Root cannot confirm anything without a record,
// so what is not about people and users counts only while the map is disputed.
func (u Unrecorded) findReturned(s *state.State) (found []state.Returned) {
	for _, m := range u.Maps {
		isAccepted := func(r state.Returned) bool { return !r.Kind.IsPersonal() && !m.Disputed }
		found = append(found, slices.DeleteFunc(s.FindReturned(m.Overruled), isAccepted)...)
	}
	return found
}

// addReturned lists the credentials that a recovery gave back, and that are in force. They work in
// the whole cluster, so the entries name no node.
func (a *assessment) addReturned(out entries) {
	for _, r := range slices.Concat(a.State.ListReturned(), a.Unrecorded.findReturned(a.State)) {
		credential, isCredential := returnedCredentials[r.Kind]
		givesAccess := isCredential && a.State.IsInForce(&r)
		if givesAccess {
			out.add(a.describeReturned(&r, credential))
		}
	}
	a.addUnheard(out)
	a.addUnconfirmedRestore(out)
	for _, n := range a.State.Nodes {
		if a.State.KeepsRevokedFiles(n) {
			out.add(a.describeKeptFiles(n))
		}
	}
}

// describeKeptFiles returns the exposure about a node that keeps the files of grants that it lost.
func (a *assessment) describeKeptFiles(n *state.Node) exposure {
	return exposure{
		entryKey: entryKey{
			holder: remaining.Holder{Kind: remaining.Node, Name: string(n.Name)},
			node:   n.UUID,
			reason: remaining.Recovered,
			class:  remaining.Grant,
		},
		name:       n.Name,
		severity:   chooseSeverity(n),
		credential: remaining.Grant,
		revocation: revocation{number: int64(a.State.Head().Version.Epoch)},
		detail: "the node keeps the files of grants that it has lost, " +
			"because since the recovery it may have the only copy of a newer secret",
		remedies: []finding.Remedy{
			adviseOnNode(n.Name, "copy what you need from /var/lib/rolekey/grants"),
			finding.RunInCluster("gnt-cluster grants confirm " + string(n.Name)).WithCondition("then"),
		},
	}
}

func (a *assessment) describeReturned(r *state.Returned, credential remaining.Credential) exposure {
	holder := remaining.Holder{Kind: remaining.HolderKind(r.Kind.Holder()), Name: a.State.NameHolder(r)}
	f := exposure{
		entryKey:   entryKey{holder: holder, reason: remaining.Recovered, class: credential},
		severity:   remaining.Open,
		credential: credential,
		revocation: revocation{version: r.Map},
		detail:     a.State.DescribeReturned(r),
		remedies:   AdviseOnReturned(a.State, r),
	}
	if r.Kind == state.ReturnedSSHKey {
		f.keys = []string{r.Value}
	}
	return f
}

// AdviseOnReturned says how to revoke again what a recovery gave back, and how to keep it.
func AdviseOnReturned(s *state.State, r *state.Returned) []finding.Remedy {
	revoke, confirm := s.AdviseOnReturned(r)
	toRevoke, toKeep := finding.RunInCluster(revoke), finding.RunInCluster(confirm)
	switch r.Kind {
	case state.ReturnedGrants, state.ReturnedPersonGrant, state.ReturnedScope,
		state.ReturnedOptions, state.ReturnedClaim:
		toRevoke = finding.GiveAdvice(revoke) // no single command revokes these
	}
	if !s.HasRecoveryRecord() {
		toKeep = finding.GiveAdvice(confirm)
	}
	return []finding.Remedy{toRevoke.WithCondition("to revoke it"), toKeep.WithCondition("to keep it")}
}

// addUnheard says that the list may be incomplete, because nodes may know of revocations that the
// last recovery undid.
func (a *assessment) addUnheard(out entries) {
	if unheard := append(a.State.ListUnheard(), a.Unrecorded.Unheard...); len(unheard) > 0 {
		out.add(exposure{
			entryKey:   entryKey{holder: remaining.Recovery, reason: remaining.Unknown, class: remaining.SSHKey},
			severity:   remaining.Listed,
			credential: remaining.SSHKey,
			revocation: revocation{number: int64(a.State.Head().Version.Epoch)},
			detail: "revocations may have been lost in the recovery, and these nodes have not been heard since: " +
				safetext.JoinItems(unheard, maxNames, ", "),
			remedies: []finding.Remedy{
				finding.GiveAdvice("bring them back, or review gnt-cluster admin list, rapi-user list and grants show"),
				a.adviseOnUnheard(),
			},
		})
	}
}

// addUnconfirmedRestore asks for a review after a restore whose map no node confirmed. Only root can
// close the entry: the nodes that knew of later removals may be missing from the restored state.
func (a *assessment) addUnconfirmedRestore(out entries) {
	r := a.State.Recovered
	isUnconfirmed := r != nil && r.Unconfirmed.Epoch != 0
	if isUnconfirmed {
		out.add(exposure{
			entryKey:   entryKey{holder: remaining.Restore, reason: remaining.Recovered, class: remaining.SSHKey},
			severity:   remaining.Listed,
			credential: remaining.SSHKey,
			revocation: revocation{number: int64(r.Unconfirmed.Epoch)},
			detail: "no node confirmed the restored map, so removals since the backup of " +
				r.Unconfirmed.Backup.UTC().Format(time.RFC3339) + " may be undone",
			remedies: []finding.Remedy{
				finding.GiveAdvice("review gnt-cluster admin list, rapi-user list, grants show and gnt-node list"),
				adviseDismissal("after the review"),
			},
		})
	}
}

func (a *assessment) adviseOnUnheard() finding.Remedy {
	if a.State.FeatureLevel < state.LevelVerbatim {
		return finding.GiveAdvice("remove them, or add them again").WithCondition("after the review")
	}
	return adviseDismissal("after the review")
}
