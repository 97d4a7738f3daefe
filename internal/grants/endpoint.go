package grants

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// ResolveCheck converts the HOST:PORT value of a grant's "check" key into an address. HOST is
// localhost, an IP address, or {name}. The parameter own is the node's own address, which replaces
// {name}. ResolveCheck makes no DNS lookup, so that name resolution cannot direct noded to another
// machine.
func ResolveCheck(check string, own netip.Addr) (netip.AddrPort, error) {
	text := check
	host := netip.Addr{}
	for name, address := range map[string]netip.Addr{"localhost": netip.AddrFrom4([4]byte{127, 0, 0, 1}), TemplateName: own} {
		if port, ok := strings.CutPrefix(check, name+":"); ok {
			text = "0.0.0.0:" + port
			host = address
		}
	}

	at, err := netip.ParseAddrPort(text)
	if host.IsValid() {
		at = netip.AddrPortFrom(host, at.Port())
	}
	if err != nil || at.Port() == 0 || at.Addr().IsUnspecified() || at.Addr().Zone() != "" {
		return at, fmt.Errorf("%.80q: want HOST:PORT, where HOST is localhost, %s, or an IP address of the node", check, TemplateName)
	}
	return at, nil
}

func (g *Grant) checkEndpoint(at keyPath) error {
	if g.Check == "" {
		return nil
	}
	if g.Certificate == nil || !slices.Contains(g.Certificate.Use, UseServer) {
		return wrong(at(keyCheck), "this key needs a certificate with the use server")
	}
	if _, err := ResolveCheck(g.Check, netip.IPv6Loopback()); err != nil {
		return wrong(at(keyCheck), "%v", err)
	}
	return nil
}
