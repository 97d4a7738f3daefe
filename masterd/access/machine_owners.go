package access

import (
	"maps"
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// This file determines which machine has each of the root accounts' own SSH keys, and whether that
// machine has lost its role. machine_keys.go searches for the access that these keys give.

// IndexRootKeys maps the fingerprint of each key in in.RootKeys to the sorted names of the current and
// removed nodes whose root account has that key.
func (in Input) IndexRootKeys() map[string][]cluster.Name {
	holders := map[string][]cluster.Name{}
	for id, keys := range in.RootKeys {
		name := in.State.NameOf(id)
		if in.State.Node(id) == nil {
			t, ok := in.State.WasRemoved(id)
			if !ok {
				continue
			}
			name = t.Name
		}

		for fingerprint := range keys.Files {
			holders[fingerprint] = append(holders[fingerprint], name)
		}
	}

	for fingerprint, names := range holders {
		slices.Sort(names)
		holders[fingerprint] = slices.Compact(names)
	}
	return holders
}

// rootAccountKey is one of the root account's own SSH keys, such as /root/.ssh/id_ed25519, on a machine that
// has lost its role in the cluster or may lose it later.
type rootAccountKey struct {
	fingerprint, file string
	machine           cluster.NodeID
	name              cluster.Name // name of the machine
	addresses         []netip.Addr // addresses of the machine; empty if the state has no record of them
	member            *state.Node  // the machine's node; nil if it is not in the cluster
	hasNamesake       bool         // a current node has the machine's name, but counts as another machine
	revocation        revocation
}

// indexLostKeys returns the root account's own SSH keys on former candidates and on drained, offline
// and removed nodes, indexed by fingerprint.
func (in Input) indexLostKeys() map[string][]rootAccountKey {
	return in.indexMachineKeys(func(k rootAccountKey) bool { return k.hasLostRole() && !k.isOnCandidate() })
}

// indexMachineKeys returns the keys in in.RootKeys for which isWanted returns true, indexed by
// fingerprint.
func (in Input) indexMachineKeys(isWanted func(rootAccountKey) bool) map[string][]rootAccountKey {
	demoted := in.indexDemotions()
	recorded := make(map[cluster.NodeID][]netip.Addr, len(in.Revocations.Machines))
	for _, m := range in.Revocations.Machines {
		recorded[m.Node] = m.Addresses
	}

	index := map[string][]rootAccountKey{}
	for _, id := range slices.SortedFunc(maps.Keys(in.RootKeys), state.CompareID) {
		for fingerprint, file := range in.RootKeys[id].Files {
			k := rootAccountKey{fingerprint: fingerprint, file: file, machine: id, member: in.State.Node(id)}
			if k.member != nil {
				k.name = k.member.Name
				k.addresses = k.member.Addresses
				k.revocation.version = demoted[id]
			} else if t, ok := in.State.WasRemoved(id); ok {
				if len(t.Addresses) == 0 { // the tombstone was written below remaining.LevelAddresses
					t.Addresses = recorded[id]
				}
				in.describeRemoved(&k, t, !demoted[id].IsZero())
			}

			if isWanted(k) {
				index[fingerprint] = append(index[fingerprint], k)
			}
		}
	}
	return index
}

// indexDemotions returns, for each node that was a master candidate, the version of the map that last
// revoked its certificate. The result has the same version under the ID of the machine that had the
// certificate, if that machine was replaced.
func (in Input) indexDemotions() map[cluster.NodeID]cluster.Version {
	demoted := map[cluster.NodeID]cluster.Version{}

	// The records are ordered oldest first, so each node ends up with its latest version.
	for i := range in.Revocations.Keys {
		k := &in.Revocations.Keys[i]
		isNodeCertificate := k.Holder.Kind == remaining.Node && k.Credential == remaining.Certificate
		if !isNodeCertificate {
			continue
		}

		demoted[k.Node] = k.Version
		machine, _ := findHolder(k).Locate(in.State)
		demoted[machine] = k.Version
	}
	return demoted
}

// describeRemoved completes k, a key of the removed or replaced machine with the tombstone t.
//
// The machine has returned if a current node has its name, this key, and one of its addresses. Name and
// key are not enough, because a successor may have the key from an image or a backup. If the state has
// no address of the machine, they must do: below remaining.LevelAddresses, the state drops a machine's
// addresses when the machine joins again at one of them.
//
// A regular node that has returned has its role again. A former candidate has not, until it is promoted.
func (in Input) describeRemoved(k *rootAccountKey, t state.Tombstone, wasCandidate bool) {
	k.name = t.Name
	k.addresses = t.Addresses
	k.revocation.number = t.Removed.Unix()

	n := in.State.NodeByName(t.Name)
	if n == nil {
		return
	}

	isOfNode := func(address netip.Addr) bool { return slices.Contains(n.Addresses, address) }
	hasAddress := len(t.Addresses) == 0 || slices.ContainsFunc(t.Addresses, isOfNode)
	hasReturned := hasAddress && in.RootKeys[n.UUID].hasKey(k.fingerprint)
	if !hasReturned {
		k.hasNamesake = true
		return
	}

	k.member = n
	k.addresses = n.Addresses
	if !wasCandidate {
		k.revocation = revocation{}
	}
}

// describeMachine returns the name of the key's machine for an entry's text. If a current node has the
// same name, the text tells the two machines apart.
func (k rootAccountKey) describeMachine() string {
	switch {
	case !k.hasNamesake:
		return string(k.name)
	case len(k.addresses) == 0:
		return "the former machine of " + string(k.name)
	}
	return "the former machine of " + string(k.name) + " at " + k.addresses[0].String()
}

// belongsTo reports whether k is a key of node n's own machine. It compares UUIDs rather than names,
// because a replaced machine has the same name as its replacement.
func (k rootAccountKey) belongsTo(n *state.Node) bool {
	return k.machine == n.UUID || (k.member != nil && k.member.UUID == n.UUID)
}

// hasLostRole reports whether the key's machine was demoted or removed, or is drained or offline.
func (k rootAccountKey) hasLostRole() bool {
	wasRevoked := k.revocation != (revocation{})
	return wasRevoked || (k.member != nil && isOutOfService(k.member))
}

func (k rootAccountKey) isOnCandidate() bool {
	return k.member != nil && k.member.Flags.MasterCandidate
}

func isOutOfService(n *state.Node) bool { return n.Flags.Drained || n.Flags.Offline }
