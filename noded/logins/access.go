package logins

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Access lists the SSH keys that may log in to the managed account.
type Access struct {
	Ours    []sshkeys.Authorized // nodes that the map authorizes
	People  []sshkeys.Person     // people whom the map authorizes
	Foreign []cluster.SSHKey     // keys on lines of authorized_keys that Rolekey did not write
}

// Lets reports whether sshd accepts a login with the key k from the given client address.
func (a Access) Lets(k cluster.SSHKey, from netip.Addr) bool {
	return slices.ContainsFunc(a.Foreign, k.Equal) || a.admitsKey(k, []netip.Prefix{netip.PrefixFrom(from, from.BitLen())})
}

// admitsKey reports whether the map allows logins with the key k from every address in the given
// prefixes. An empty list of prefixes means all addresses.
func (a Access) admitsKey(k cluster.SSHKey, from []netip.Prefix) bool {
	return slices.ContainsFunc(a.Ours, func(o sshkeys.Authorized) bool {
		return slices.ContainsFunc(o.Keys, k.Equal) && len(o.From)*len(from) > 0 && !isNarrower(o.From, from)
	}) || slices.ContainsFunc(a.People, func(p sshkeys.Person) bool {
		return slices.ContainsFunc(p.Keys, k.Equal) && !isNarrower(p.From, from)
	})
}

// Includes reports whether the receiver allows nodes and people all the logins that b allows them. It
// ignores the field Foreign, the keys that Rolekey did not write to authorized_keys.
func (a Access) Includes(b Access) bool {
	all := func(keys []cluster.SSHKey, from []netip.Prefix) bool {
		return !slices.ContainsFunc(keys, func(k cluster.SSHKey) bool { return !a.admitsKey(k, from) })
	}
	return !slices.ContainsFunc(b.Ours, func(o sshkeys.Authorized) bool { return !all(o.Keys, o.From) }) &&
		!slices.ContainsFunc(b.People, func(p sshkeys.Person) bool { return !all(p.Keys, p.From) })
}

// findKey returns the authorized key that has the given fingerprint, or false if there is none.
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
