package cluster

import (
	"fmt"
	"net/netip"
)

// maxNetdev is the maximum length of a network device name: IFNAMSIZ minus the terminating zero byte.
const maxNetdev = 15

// MasterAddress is the cluster's floating IP address, which is configured on whichever node is the
// master. It consists of the address with its prefix length, and the network device to add it to.
type MasterAddress struct {
	Address netip.Prefix `json:"address"` // host bits are kept, as in 192.0.2.9/24
	Netdev  string       `json:"netdev"`
}

// Check returns an error unless m has a unicast address, a nonzero prefix length and a valid device
// name.
func (m MasterAddress) Check() error {
	if err := CheckAddr(m.Address.Addr()); err != nil {
		return fmt.Errorf("cluster address: %w", err)
	}
	if !m.Address.IsValid() || m.Address.Bits() == 0 {
		return fmt.Errorf("cluster address %s: add the prefix length of its network, such as /24", m.Address)
	}
	return CheckNetdev(m.Netdev)
}

// CheckNetdev returns an error unless s is a network device name that is safe to use without quoting.
func CheckNetdev(s string) error {
	if s == "" || len(s) > maxNetdev || s[0] == '.' || s[0] == '-' {
		return fmt.Errorf("network device %q: want 1 to %d characters, the first a letter or digit", clip(s), maxNetdev)
	}
	for _, c := range []byte(s) {
		ok := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-'
		if !ok {
			return fmt.Errorf("network device %q: character %q is not allowed", clip(s), c)
		}
	}
	return nil
}
