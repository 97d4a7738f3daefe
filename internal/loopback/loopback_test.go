package loopback

import (
	"net/netip"
	"testing"
)

func TestPickAddress(t *testing.T) {
	for to, want := range map[string]string{"127.0.0.1": "127.254.0.0/16", "::ffff:127.0.0.9": "127.254.0.0/16", "::1": "::1/128"} {
		if got := PickAddress(netip.MustParseAddr(to)); !netip.MustParsePrefix(want).Contains(got) {
			t.Errorf("to %s: from %s, want %s", to, got, want)
		}
	}
	for _, to := range []netip.Addr{{}, netip.MustParseAddr("203.0.113.77"), netip.MustParseAddr("2001:db8::77")} {
		if got := PickAddress(to); got.IsValid() {
			t.Errorf("to %s, which is not this machine: from %s", to, got)
		}
	}
}
