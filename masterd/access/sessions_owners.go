package access

import (
	"net/netip"
	"slices"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// owner is the person or node that an SSH key belongs or belonged to.
type owner struct {
	kind      wire.SessionKind
	name      string
	revoked   bool
	addresses []netip.Addr // the owner's IP addresses, if the owner is a node
}

// ownerIndex maps SSH key fingerprints to their owners. Only a key that the candidates share has more
// than one owner.
type ownerIndex map[string][]owner

func indexOwners(s *state.State) ownerIndex {
	index := ownerIndex{}
	for _, a := range s.Admins {
		for _, k := range a.SSH {
			index.addOwner(sshkeys.Fingerprint(k), owner{kind: wire.SessionOfPerson, name: a.Name})
		}
	}

	for _, n := range s.Candidates() {
		for _, k := range n.Keys.SSH {
			index.addOwner(sshkeys.Fingerprint(k), owner{kind: wire.SessionOfNode, name: string(n.Name), addresses: n.Addresses})
		}
	}

	for _, k := range slices.Backward(s.Revocations.Keys) {
		if k.Credential == remaining.SSHKey && len(index[k.Fingerprint]) == 0 {
			index.addOwner(k.Fingerprint, describeFormerOwner(k))
		}
	}
	return index
}

// describeFormerOwner returns the owner of a key that is no longer valid. A node's key that was merely
// renewed is not marked as revoked, because sessions that were opened with it may continue.
func describeFormerOwner(k state.RevokedKey) owner {
	if k.Holder.Kind == remaining.Node {
		return owner{kind: wire.SessionOfNode, name: k.Holder.Name, revoked: !k.Renewed}
	}
	return owner{kind: wire.SessionOfPerson, name: k.Holder.Name, revoked: true}
}

func (o ownerIndex) addOwner(key string, one owner) { o[key] = append(o[key], one) }

// findOwner returns the owner of the key with the given fingerprint. If several nodes share the key, it
// picks the node that has the given source address.
func (o ownerIndex) findOwner(key string, from netip.Addr) (owner, bool) {
	for _, one := range o[key] {
		if len(o[key]) == 1 || slices.Contains(one.addresses, from) {
			return one, true
		}
	}
	return owner{}, false
}
