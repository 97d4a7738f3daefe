package core

import (
	"net/netip"

	"rolekey/cluster"
	"rolekey/tools/console"
)

// ParseAddresses parses IP addresses.
func ParseAddresses(list []string) ([]netip.Addr, error) {
	out := make([]netip.Addr, len(list))
	for i, s := range list {
		a, err := cluster.ParseAddr(s)
		if err != nil {
			return nil, console.UsageErrorf("%v", err)
		}
		out[i] = a
	}
	return out, nil
}

// ParseName parses the name of a node or a cluster.
func ParseName(s string) (cluster.Name, error) {
	name, err := cluster.ParseName(s)
	if err != nil {
		return "", console.UsageErrorf("%v", err)
	}
	return name, nil
}

// ParseKeySpec parses the type and size of an SSH key.
func ParseKeySpec(keyType string, bits int) (cluster.SSHKeySpec, error) {
	spec, err := cluster.ParseSSHKeySpec(keyType, bits)
	if err != nil {
		return spec, console.UsageErrorf("%v", err)
	}
	return spec, nil
}
