package sessions

import (
	"net/netip"
	"slices"

	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// owner is a person or a node that has or had a key.
type owner struct {
	kind      wire.SessionKind
	name      string
	revoked   bool
	addresses []netip.Addr // of a node
}

// ownerIndex has the owners by fingerprint. Only a key that candidates share has several.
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

// describeFormerOwner names who had a key. A node's sessions outlast the renewal of its key.
func describeFormerOwner(k state.RevokedKey) owner {
	if k.Holder.Kind == remaining.Node {
		return owner{kind: wire.SessionOfNode, name: k.Holder.Name, revoked: !k.Renewed}
	}
	return owner{kind: wire.SessionOfPerson, name: k.Holder.Name, revoked: true}
}

func (o ownerIndex) addOwner(key string, one owner) { o[key] = append(o[key], one) }

// findOwner returns whose a key is. The address tells apart the nodes that share one.
func (o ownerIndex) findOwner(key string, from netip.Addr) (owner, bool) {
	for _, one := range o[key] {
		if len(o[key]) == 1 || slices.Contains(one.addresses, from) {
			return one, true
		}
	}
	return owner{}, false
}
