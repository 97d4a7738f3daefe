package ops

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// ResolveAddresses validates the addresses in the request, and returns the addresses that n will have
// after the change.
func (r NodeModifyRequest) ResolveAddresses(n *state.Node) ([]netip.Addr, error) {
	addrs := slices.Clone(n.Addresses)
	if len(r.Addresses) > 0 {
		addrs = nil
	}
	for _, text := range r.Addresses {
		a, err := cluster.ParseAddr(text)
		if err != nil {
			return nil, Prereq(roles.WrongInput, "%v", err)
		}
		if slices.Contains(addrs, a) {
			return nil, Prereq(roles.WrongInput, "Address %s is named twice", a)
		}
		addrs = append(addrs, a)
	}

	if r.SecondaryIP != nil {
		second, err := cluster.ParseAddr(*r.SecondaryIP)
		if err != nil {
			return nil, Prereq(roles.WrongInput, "%v", err)
		}
		addrs = replaceSecondAddress(addrs, second)
	}

	if len(addrs) > candmap.MaxAddresses {
		return nil, Prereq(roles.WrongInput, "%d addresses, and the limit is %d", len(addrs), candmap.MaxAddresses)
	}
	return addrs, nil
}

// replaceSecondAddress returns a copy of addrs with the given secondary address. If the given address
// equals the primary address, the old secondary address is removed without replacement.
func replaceSecondAddress(addrs []netip.Addr, second netip.Addr) []netip.Addr {
	rest := addrs[min(2, len(addrs)):]
	out := []netip.Addr{addrs[0]}
	if second != addrs[0] {
		out = append(out, second)
	}
	for _, a := range rest {
		if a != second {
			out = append(out, a)
		}
	}
	return out
}

// ParseSSHPort returns the port of sshd in the request, or 0 if there is none.
func (r NodeModifyRequest) ParseSSHPort() (uint16, error) {
	for _, name := range slices.Sorted(maps.Keys(r.NDParams)) {
		if name != "ssh_port" {
			return 0, Prereq(roles.WrongInput, "Node parameter '%.40s' is not known; there is ssh_port", name)
		}
	}

	value, ok := r.NDParams["ssh_port"]
	if !ok {
		return 0, nil
	}

	var port uint16
	if text, err := json.Marshal(value); err != nil || json.Unmarshal(text, &port) != nil || port == 0 {
		return 0, Prereq(roles.WrongInput, "Node parameter ssh_port: want a port, from 1 to 65535")
	}
	return port, nil
}
