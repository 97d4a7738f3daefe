package enroll

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"rolekey/candmap"
	"rolekey/cluster"
)

// ownAddresses determines the addresses at which other nodes will reach this node. It uses the first of
// these sources that is available:
//
//   - the addresses from the command line, passed as the parameter said
//   - the addresses in noded.toml
//   - the machine's address, if there is only one
//   - the source address that the machine would use to call the given masters
func (i *Installer) ownAddresses(said []netip.Addr, masters ...netip.AddrPort) ([]netip.Addr, error) {
	if len(said) == 0 {
		said = i.cfg.Addresses
	}

	if len(said) == 0 {
		found, err := i.cfg.World.Addresses()
		if err != nil {
			return nil, err
		}

		if said, err = onlyAddress(found); err != nil {
			from := i.callsFrom(masters, found)
			if !from.IsValid() {
				return nil, err
			}
			said = []netip.Addr{from}
		}
	}

	return said, CheckAddresses(said)
}

// CheckAddresses returns an error unless list is a valid, non-empty list of addresses for a node.
func CheckAddresses(list []netip.Addr) error {
	if len(list) == 0 {
		return cluster.Errorf(cluster.CodeBadFormat, "this node's address is not known").
			WithHint("give it with --address, or write addresses = [\"ADDRESS\"] into noded.toml")
	}
	if len(list) > candmap.MaxAddresses {
		return badRequest("%d addresses, the limit is %d", len(list), candmap.MaxAddresses)
	}

	for _, a := range list {
		if err := cluster.CheckAddr(a); err != nil {
			return badRequest("%v", err)
		}
	}
	return nil
}

// onlyAddress returns the single global unicast address in the given list, or an error if there are
// several. IPv6 addresses are ignored if there is an IPv4 address, because machines assign themselves
// several IPv6 addresses automatically.
func onlyAddress(found []netip.Addr) ([]netip.Addr, error) {
	four, six := reachable(found)
	list := four
	if len(four) == 0 {
		list = six
	}
	if len(list) <= 1 {
		return list, nil // if list is empty, CheckAddresses reports that later
	}
	return nil, cluster.Errorf(cluster.CodeBadFormat,
		"this machine has several addresses (%s), and nothing says by which the other nodes reach it",
		texts(append(four, six...))).
		WithHint("give it with --address, or write addresses = [\"%s\"] into noded.toml", list[0])
}

// callsFrom returns the source address that this machine would use to call one of the given masters,
// trying the masters in order. The parameter found lists the machine's addresses, and only a global
// unicast address from that list qualifies. If none qualifies, the result is the zero Addr.
func (i *Installer) callsFrom(masters []netip.AddrPort, found []netip.Addr) netip.Addr {
	four, six := reachable(found)
	for _, m := range masters {
		if from := i.cfg.World.Source(m); slices.Contains(append(four, six...), from) {
			return from
		}
	}
	return netip.Addr{}
}

// Source returns the source address that the routing table selects for the given destination, or the
// zero Addr if there is no route. It sends no packets.
func Source(to netip.AddrPort) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// reachable returns the global unicast addresses in the given list, split into IPv4 and IPv6.
func reachable(found []netip.Addr) (four, six []netip.Addr) {
	for _, a := range found {
		a = a.Unmap().WithZone("")
		switch {
		case !a.IsGlobalUnicast():
		case a.Is4():
			four = append(four, a)
		default:
			six = append(six, a)
		}
	}
	return four, six
}

func texts(addrs []netip.Addr) string {
	var out []string
	for _, a := range addrs {
		out = append(out, a.String())
	}
	return strings.Join(out, ", ")
}

// MachineAddresses lists the addresses of the interfaces that are up.
func MachineAddresses() ([]netip.Addr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}

	var found []netip.Addr
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 {
			continue
		}

		addrs, err := i.Addrs()
		if err != nil {
			continue // the interface has just been removed
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				found = append(found, p.Addr())
			}
		}
	}

	return found, nil
}

// mustHave checks that each of addrs is assigned to this machine, by trying to listen on the address.
// With a wrong address, the first node of a cluster would be unreachable.
func (i *Installer) mustHave(ctx context.Context, addrs []netip.Addr) error {
	for _, a := range addrs {
		l, err := i.cfg.World.Listen(ctx, []netip.AddrPort{netip.AddrPortFrom(a, 0)})
		for _, open := range l {
			_ = open.Close() // the listener was only a test, so ignore errors
		}
		if !errors.Is(err, syscall.EADDRNOTAVAIL) {
			continue
		}

		found, err := i.cfg.World.Addresses()
		if err != nil {
			return err
		}
		if four, six := reachable(found); len(four)+len(six) > 0 {
			found = append(four, six...)
		}
		return badRequest("this machine does not have the address %s; it has %s", a, texts(found))
	}

	return nil
}
