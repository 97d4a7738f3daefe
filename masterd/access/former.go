package access

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// This file finds the SSH keys of a former master candidate in the last map that listed the candidate.
// The state's revocation records are not enough, because they miss two kinds of keys:
//
//   - A key that all candidates share is revoked only when the key is replaced. Even then, the
//     record does not list the former candidate as the key's holder.
//   - With ssh_reach=none, a candidate's key gives access to no node, so no revocation is recorded.

// formerCandidate holds the credentials that a node had when it was last a master candidate.
type formerCandidate struct {
	certificate *state.RevokedKey // the revoked certificate; its Version is the map that demoted the node
	keys        []string          // fingerprints of the node's SSH keys
	isKnown     bool              // whether keys is known, because the state still has the map that lists them
}

// listRevokedCertificates returns the revoked certificate of each node that has lost the master
// candidate role. If a node has lost the role several times, only its latest revocation is included.
// The newest record comes first.
func (in Input) listRevokedCertificates() (list []*state.RevokedKey) {
	seen := map[cluster.NodeID]bool{}
	for i := range slices.Backward(in.Revocations.Keys) {
		k := &in.Revocations.Keys[i]
		isLastLoss := k.Credential == remaining.Certificate && !k.Renewed && !seen[k.Node]
		if isLastLoss {
			seen[k.Node] = true
			list = append(list, k)
		}
	}
	return list
}

// describeFormerCandidate looks up the SSH keys of the node that held the revoked certificate, in the
// last map before the revocation. If that map is not available, isKnown is false in the result.
func (in Input) describeFormerCandidate(certificate *state.RevokedKey) formerCandidate {
	keys, _ := in.findKeysBefore(certificate.Version, certificate.Node)
	return formerCandidate{certificate: certificate, keys: keys, isKnown: keys != nil}
}

// findKeysBefore returns the fingerprints of the SSH keys that a node has in the last map before the given
// version. They are nil only if that map is not available, or does not list the node as a candidate. isKnown
// is true if the map is available.
func (in Input) findKeysBefore(version cluster.Version, node cluster.NodeID) (keys []string, isKnown bool) {
	chain := in.State.Chain
	i, _ := slices.BinarySearchFunc(chain, version, func(e state.ChainEntry, v cluster.Version) int {
		return e.Version.Compare(v)
	})
	if i == 0 {
		return nil, false
	}

	last := chain[i-1].Version
	isMapMissing := last.Epoch == version.Epoch && last.Version+1 != version.Version
	if isMapMissing {
		return nil, false
	}

	m, err := candmap.DecodeMap(chain[i-1].Payload)
	if err != nil {
		return nil, false
	}
	for _, c := range m.Candidates {
		if c.UUID == node {
			keys = append([]string{}, listFingerprints(c.SSH)...)
		}
	}
	return keys, true
}

func listFingerprints(keys []cluster.SSHKey) (list []string) {
	for _, k := range keys {
		list = append(list, k.Fingerprint())
	}
	return list
}

// listCandidateKeys returns the fingerprints of the SSH keys that the newest map gives to candidates.
func (in Input) listCandidateKeys() (list []string) {
	for _, c := range in.State.HeadMap().Candidates {
		list = append(list, listFingerprints(c.SSH)...)
	}
	return list
}

// addUnrecordedKeys creates revocation records for former candidates' SSH keys that have no record in
// the state. Such keys arise with ssh_reach=none, where Rolekey authorizes a candidate's key on no
// node.
//
// The new records go into a.byFingerprint, so that the keys are recognized in the nodes' reports. The
// records stay out of a.keys, because no node has to confirm these revocations.
func (a *assessment) addUnrecordedKeys() {
	lost := a.listRevokedCertificates()
	if len(lost) == 0 {
		return
	}

	isUnrecorded := map[cluster.Version]bool{}
	for _, certificate := range lost {
		isUnrecorded[certificate.Version] = true
	}
	for _, k := range a.keys {
		isLostWithRole := k.Credential == remaining.SSHKey && k.Holder.Kind == remaining.Node && !k.Renewed
		if isLostWithRole {
			delete(isUnrecorded, k.Version)
		}
	}

	listed := a.listCandidateKeys()
	for _, certificate := range lost {
		if !isUnrecorded[certificate.Version] {
			continue
		}
		for _, key := range a.describeFormerCandidate(certificate).keys {
			needsRecord := a.byFingerprint[key] == nil && !slices.Contains(listed, key)
			if needsRecord {
				k := *certificate
				k.Credential = remaining.SSHKey
				k.Fingerprint = key
				k.Renewed = len(a.State.Shared) > 0
				a.byFingerprint[key] = &k
			}
		}
	}
}

// findKnownSharedKeys applies to clusters whose master candidates share their SSH keys. It returns the
// fingerprints of the current shared keys that the former candidate f also had. With ssh_reach=none,
// these keys give no access, and the result is empty.
//
// If the master cannot tell which keys f had, the result depends on whether a candidate key has been
// replaced since f lost its role. After a replacement, the result is empty. Otherwise it contains all
// current shared keys.
func (a *assessment) findKnownSharedKeys(f formerCandidate) []string {
	isSharedKeyInUse := len(a.State.Shared) > 0 && a.State.HeadMap().SSHReach != cluster.ReachNone
	if !isSharedKeyInUse {
		return nil
	}

	listed := slices.Compact(slices.Sorted(slices.Values(a.listCandidateKeys())))
	if f.isKnown {
		return slices.DeleteFunc(listed, func(key string) bool { return !slices.Contains(f.keys, key) })
	}

	isReplacement := func(k *state.RevokedKey) bool {
		isCandidateKey := k.Credential == remaining.SSHKey && k.Holder.Kind != remaining.Person
		return isCandidateKey && !f.certificate.Version.Newer(k.Version)
	}
	if slices.ContainsFunc(a.keys, isReplacement) {
		return nil
	}
	return listed
}

// addKnownSharedKeys adds an entry to out for each former candidate that knows the SSH key which the
// current candidates share.
func (a *assessment) addKnownSharedKeys(out entries) {
	if len(a.State.Shared) == 0 {
		return
	}

	for _, certificate := range a.listRevokedCertificates() {
		keys := a.findKnownSharedKeys(a.describeFormerCandidate(certificate))
		if len(keys) == 0 {
			// The remaining nodes lost their role even earlier, so they do not know a current key
			// either.
			return
		}

		n := a.State.Node(certificate.Node)
		isCandidateAgain := n != nil && n.Flags.MasterCandidate
		if isCandidateAgain {
			continue
		}

		out.add(accessPath{
			entryKey:   entryKey{holder: certificate.Holder, reason: remaining.KnownSharedKey, class: remaining.SSHKey},
			severity:   remaining.Listed,
			credential: remaining.SSHKey,
			keys:       keys,
			revocation: revocation{version: certificate.Version},
			detail:     "the shared key was not replaced, and opens every node from the address of a candidate",
			remedies: []finding.Remedy{
				finding.RunInCluster("gnt-cluster renew-crypto --new-ssh-keys").WithCondition("to replace it"),
				adviseDismissal("or if you trust that machine"),
			},
		})
	}
}
