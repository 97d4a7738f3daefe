package access

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// The record of revocations does not show all SSH keys of a former candidate. A shared key is not
// revoked until it is replaced, and then under another holder. Under ssh_reach=none a key opens
// nothing, so its loss is not recorded. The last map that listed the candidate has these keys.

// formerCandidate has the credentials that a node had when it last was a candidate.
type formerCandidate struct {
	certificate *state.RevokedKey // its Version is that of the map that took the role
	keys        []string          // the fingerprints of its SSH keys
	isKnown     bool              // the chain still has the map with these keys
}

// listLostCertificates returns a record of the last loss of each node that was a candidate, the
// latest first.
func (in Input) listLostCertificates() (list []*state.RevokedKey) {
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

// describeFormerCandidate reads the map that precedes the one which took a certificate away.
func (in Input) describeFormerCandidate(certificate *state.RevokedKey) formerCandidate {
	f := formerCandidate{certificate: certificate}
	chain := in.State.Chain
	i, _ := slices.BinarySearchFunc(chain, certificate.Version, func(e state.ChainEntry, v cluster.Version) int {
		return e.Version.Compare(v)
	})
	if i == 0 {
		return f
	}

	last := chain[i-1].Version
	isMapMissing := last.Epoch == certificate.Version.Epoch && last.Version+1 != certificate.Version.Version
	if isMapMissing {
		return f
	}

	m, err := candmap.DecodeMap(chain[i-1].Payload)
	if err != nil {
		return f
	}
	for _, c := range m.Candidates {
		if c.UUID == certificate.Node {
			f.keys = listFingerprints(c.SSH)
			f.isKnown = true
		}
	}
	return f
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

// addUnrecordedKeys makes the list find the keys that candidates have lost under ssh_reach=none. No
// node had them in Rolekey's lines, so none has to confirm their revocation.
func (a *assessment) addUnrecordedKeys() {
	lost := a.listLostCertificates()
	if len(lost) == 0 {
		return
	}

	isRecorded := map[cluster.Version]bool{}
	listed := a.listCandidateKeys()
	for _, k := range a.keys {
		isLostWithRole := k.Credential == remaining.SSHKey && k.Holder.Kind == remaining.Node && !k.Renewed
		if isLostWithRole {
			isRecorded[k.Version] = true
		}
	}

	for _, certificate := range lost {
		if isRecorded[certificate.Version] {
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

// findKnownSharedKeys returns the keys of the present candidates that a former one knows. Without the
// map that says so, it knows all of them unless a key has been replaced since.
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

// addKnownSharedKeys lists the former candidates that know the shared key of the present ones.
func (a *assessment) addKnownSharedKeys(out entries) {
	if len(a.State.Shared) == 0 {
		return
	}

	for _, certificate := range a.listLostCertificates() {
		keys := a.findKnownSharedKeys(a.describeFormerCandidate(certificate))
		if len(keys) == 0 {
			return // the nodes that lost the role earlier know none either
		}

		n := a.State.Node(certificate.Node)
		isCandidateAgain := n != nil && n.Flags.MasterCandidate
		if isCandidateAgain {
			continue
		}

		out.add(exposure{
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
