package enroll

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
)

func addrs(list ...string) (out []netip.Addr) {
	for _, a := range list {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

// TestAddressTowardsTheMaster: of several addresses, the one that reaches the master counts.
func TestAddressTowardsTheMaster(t *testing.T) {
	down, up := netip.MustParseAddrPort("192.0.2.1:1812"), netip.MustParseAddrPort("198.51.100.1:1812")
	from := map[netip.AddrPort]netip.Addr{up: netip.MustParseAddr("198.51.100.7")}
	d := New(Config{World: World{
		Addresses: func() ([]netip.Addr, error) { return addrs("192.0.2.7", "198.51.100.7"), nil },
		Source:    func(to netip.AddrPort) netip.Addr { return from[to] },
	}})
	if got, err := d.ownAddresses(nil, down, up); err != nil || !slices.Equal(got, addrs("198.51.100.7")) {
		t.Errorf("%v, %v", got, err)
	}
	from[up] = netip.MustParseAddr("127.0.0.1")
	if got, err := d.ownAddresses(nil, down, up); err == nil {
		t.Errorf("%v, which others cannot know", got)
	}
	if got := Source(netip.MustParseAddrPort("127.0.0.1:1812")); got != netip.MustParseAddr("127.0.0.1") {
		t.Errorf("this machine calls itself from %v", got)
	}
}

// TestAddressOfTheMachine: what the machine has is enough where it leaves no doubt.
func TestAddressOfTheMachine(t *testing.T) {
	for name, c := range map[string]struct {
		has, said, configured, want []netip.Addr
		refusal                     string
	}{
		"one":                 {has: addrs("127.0.0.1", "::1", "fe80::1%eth0", "192.0.2.7"), want: addrs("192.0.2.7")},
		"and some of IPv6":    {has: addrs("192.0.2.7", "2001:db8::1", "2001:db8::2"), want: addrs("192.0.2.7")},
		"one of IPv6":         {has: addrs("::1", "2001:db8::1"), want: addrs("2001:db8::1")},
		"several":             {has: addrs("192.0.2.7", "198.51.100.7"), refusal: "192.0.2.7, 198.51.100.7"},
		"several of IPv6":     {has: addrs("2001:db8::1", "2001:db8::2"), refusal: "2001:db8::1, 2001:db8::2"},
		"none":                {has: addrs("127.0.0.1", "169.254.3.4"), refusal: "not known"},
		"several, configured": {has: addrs("192.0.2.7", "198.51.100.7"), configured: addrs("198.51.100.7"), want: addrs("198.51.100.7")},
		"several, and said":   {has: addrs("192.0.2.7", "198.51.100.7"), configured: addrs("198.51.100.7"), said: addrs("192.0.2.7"), want: addrs("192.0.2.7")},
	} {
		d := New(Config{Addresses: c.configured, World: World{Addresses: func() ([]netip.Addr, error) { return c.has, nil }}})
		got, err := d.ownAddresses(c.said)
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) || !strings.Contains(cluster.HintOf(err), "--address") {
				t.Errorf("%s: %v, want %q", name, err, c.refusal)
			}
			continue
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, %v; want %v", name, got, err, c.want)
		}
	}
}
