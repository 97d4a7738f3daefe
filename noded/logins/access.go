package logins

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Access says who may log in.
type Access struct {
	Ours    []sshkeys.Authorized // nodes, by the map
	People  []sshkeys.Person     // by the map
	Foreign []cluster.SSHKey     // by lines in authorized_keys that the cluster did not write
}

// Lets reports whether sshd accepts the key from that address.
func (a Access) Lets(k cluster.SSHKey, from netip.Addr) bool {
	return slices.ContainsFunc(a.Foreign, k.Equal) || a.admitsKey(k, []netip.Prefix{netip.PrefixFrom(from, from.BitLen())})
}

// admitsKey reports whether the map lets a key in from all these addresses; none: from anywhere.
func (a Access) admitsKey(k cluster.SSHKey, from []netip.Prefix) bool {
	return slices.ContainsFunc(a.Ours, func(o sshkeys.Authorized) bool {
		return slices.ContainsFunc(o.Keys, k.Equal) && len(o.From)*len(from) > 0 && !isNarrower(o.From, from)
	}) || slices.ContainsFunc(a.People, func(p sshkeys.Person) bool {
		return slices.ContainsFunc(p.Keys, k.Equal) && !isNarrower(p.From, from)
	})
}

// Includes reports whether the map of a lets in all whom that of b lets in.
func (a Access) Includes(b Access) bool {
	all := func(keys []cluster.SSHKey, from []netip.Prefix) bool {
		return !slices.ContainsFunc(keys, func(k cluster.SSHKey) bool { return !a.admitsKey(k, from) })
	}
	return !slices.ContainsFunc(b.Ours, func(o sshkeys.Authorized) bool { return !all(o.Keys, o.From) }) &&
		!slices.ContainsFunc(b.People, func(p sshkeys.Person) bool { return !all(p.Keys, p.From) })
}

// findKey returns the key with a fingerprint, if anybody may log in with it.
func (a Access) findKey(fingerprint string) (cluster.SSHKey, bool) {
	keys := slices.Clone(a.Foreign)
	for _, o := range a.Ours {
		keys = append(keys, o.Keys...)
	}
	for _, p := range a.People {
		keys = append(keys, p.Keys...)
	}
	for _, k := range keys {
		if sshkeys.Fingerprint(k) == fingerprint {
			return k, true
		}
	}
	return cluster.SSHKey{}, false
}
