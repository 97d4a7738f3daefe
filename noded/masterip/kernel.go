package masterip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Kernel lists and changes the IP addresses of this machine, and finds out whether an address is in use.
type Kernel interface {
	// Places lists the IP addresses of all network devices.
	Places() ([]Place, error)
	// Set adds an address to a device, or renews its lifetime.
	Set(netdev string, p netip.Prefix, life time.Duration) error
	// Delete removes an address from a device. It succeeds if the address does not exist.
	Delete(netdev string, p netip.Prefix) error
	// Announce sends one announcement to the local network that this machine has the address.
	Announce(netdev string, a netip.Addr) error
	// HasConnections reports whether this machine has a TCP connection at the local address that may still
	// deliver data.
	HasConnections(local netip.AddrPort) (bool, error)
	// CanConnect reports whether a machine accepts a TCP connection to the address within a short time.
	CanConnect(to netip.AddrPort) bool
}

// System is the kernel of this machine. Changing addresses needs CAP_NET_ADMIN, and
// announcing them CAP_NET_RAW.
var System Kernel = system{}

type system struct{}

// listTries is the maximum number of attempts at a netlink dump, which fails if the list changes while
// it is read.
const listTries = 5

// Places implements Kernel.
func (system) Places() ([]Place, error) {
	names := map[int]string{}
	links, err := retryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list network devices: %w", err)
	}
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
	}

	list, err := retryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}

	var places []Place
	for _, a := range list {
		addr, ok := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		if !ok {
			continue
		}
		places = append(places, Place{names[a.LinkIndex], netip.PrefixFrom(addr.Unmap(), bits), a.Flags&unix.IFA_F_PERMANENT != 0})
	}
	return places, nil
}

func retryDump[T any](list func() ([]T, error)) (out []T, err error) {
	for range listTries {
		if out, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			return out, err
		}
	}
	return out, err
}

// Set implements Kernel. For IPv6 it skips duplicate address detection, which takes seconds, and which
// could fail during a failover because the old master may still answer for the address. It also marks
// an IPv6 address as deprecated, so that outgoing connections use this node's own address, which
// authorized_keys and firewalls expect.
func (system) Set(netdev string, p netip.Prefix, life time.Duration) error {
	link, err := netlink.LinkByName(netdev)
	if err != nil {
		return linkError(netdev, err)
	}

	a := addr(p)
	a.ValidLft = int(life / time.Second)
	if p.Addr().Is4() {
		a.PreferedLft = a.ValidLft
	} else {
		a.Flags = unix.IFA_F_NODAD
		if p.IsSingleIP() {
			a.Flags |= unix.IFA_F_NOPREFIXROUTE
		}
	}

	if err := netlink.AddrReplace(link, a); err != nil {
		return explain(fmt.Errorf("put %s on %s: %w", p, netdev, err))
	}
	if link.Attrs().Flags&net.FlagUp == 0 {
		return fmt.Errorf("%s is on %s, but that device is down", p, netdev)
	}
	return nil
}

// Delete implements Kernel.
func (system) Delete(netdev string, p netip.Prefix) error {
	link, err := netlink.LinkByName(netdev)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil
	}
	if err != nil {
		return linkError(netdev, err)
	}

	err = netlink.AddrDel(link, addr(p))
	if errors.Is(err, unix.EADDRNOTAVAIL) {
		return nil
	}
	if err != nil {
		return explain(fmt.Errorf("take %s off %s: %w", p, netdev, err))
	}
	return nil
}

// HasConnections implements Kernel.
func (system) HasConnections(local netip.AddrPort) (bool, error) {
	// In the other states, the peer has acknowledged all data and the end of the connection.
	unfinished := []uint8{
		netlink.TCP_SYN_RECV, netlink.TCP_ESTABLISHED, netlink.TCP_CLOSE_WAIT, netlink.TCP_FIN_WAIT1, netlink.TCP_CLOSING, netlink.TCP_LAST_ACK,
	}

	var errs []error
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} { // an IPv6 socket also accepts IPv4 connections
		sockets, err := retryDump(func() ([]*netlink.Socket, error) { return netlink.SocketDiagTCP(family) })
		if err != nil {
			errs = append(errs, fmt.Errorf("list TCP connections: %w", err))
		}
		for _, s := range sockets {
			source, _ := netip.AddrFromSlice(s.ID.Source)
			if netip.AddrPortFrom(source.Unmap(), s.ID.SourcePort) == local && slices.Contains(unfinished, s.State) {
				return true, nil
			}
		}
	}
	return false, errors.Join(errs...)
}

// connectLimit is the timeout of CanConnect. The kernel of a machine in the local network answers much
// sooner, however busy its programs are. An unused address gives no answer, so each failover waits this long.
const connectLimit = 200 * time.Millisecond

// CanConnect implements Kernel.
func (system) CanConnect(to netip.AddrPort) bool {
	conn, err := net.DialTimeout("tcp", to.String(), connectLimit)
	if err != nil {
		return false
	}
	// Reset the connection, so that it does not count for HasConnections on the other machine.
	_ = conn.(*net.TCPConn).SetLinger(0)
	_ = conn.Close() // nothing was written
	return true
}

func addr(p netip.Prefix) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}}
}

func linkError(netdev string, err error) error {
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return fmt.Errorf("there is no network device %s", netdev)
	}
	return fmt.Errorf("find network device %s: %w", netdev, err)
}

// explain adds advice to a permission error.
func explain(err error) error {
	if errors.Is(err, unix.EPERM) {
		return fmt.Errorf("%w; noded must run as root, with CAP_NET_ADMIN and CAP_NET_RAW", err)
	}
	return err
}

// Announce implements Kernel. It does nothing on loopback devices and on devices without an Ethernet
// address.
func (system) Announce(netdev string, a netip.Addr) error {
	dev, err := net.InterfaceByName(netdev)
	if err != nil {
		return fmt.Errorf("announce %s: %w", a, err)
	}
	if len(dev.HardwareAddr) != macLen || dev.Flags&net.FlagLoopback != 0 {
		return nil
	}
	frame, proto := announcement(mac(dev.HardwareAddr), a)
	if err := send(dev.Index, proto, frame); err != nil {
		return explain(fmt.Errorf("announce %s on %s: %w", a, netdev, err))
	}
	return nil
}

func send(index int, proto uint16, frame []byte) (err error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0) // with protocol 0, the socket receives nothing
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()
	to := unix.SockaddrLinklayer{Protocol: proto<<8 | proto>>8, Ifindex: index, Halen: macLen}
	copy(to.Addr[:], frame[:macLen])
	return unix.Sendto(fd, frame, unix.MSG_DONTWAIT, &to)
}
