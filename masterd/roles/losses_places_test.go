package roles

import (
	"net/netip"
	"testing"
)

func TestNetworkCoversOnlyItsParts(t *testing.T) {
	allowed := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/25")}
	for network, want := range map[string]bool{
		"192.0.2.0/25":   true,
		"192.0.2.64/26":  true,
		"192.0.2.128/25": false,
		"192.0.2.0/24":   false, // wider, with the same first address
	} {
		if got := coversNetwork(allowed, netip.MustParsePrefix(network)); got != want {
			t.Errorf("%s covers %s: %t, want %t", allowed, network, got, want)
		}
	}
}
