package access

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"rolekey/cluster"
	"rolekey/internal/loopback"
	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshd"
	"rolekey/noded/system"
	"rolekey/sshkeys"
)

// target is one listening socket of sshd against which keys can be tested.
type target struct {
	name, user   string
	connect      func(context.Context) (net.Conn, error)
	maxAuthTries int                     // sshd's MaxAuthTries setting, or 0 if unknown
	listValid    func() []cluster.SSHKey // returns keys that should work, as a control; nil skips the control
}

// targetList divides sshd's listeners into those that can be tested (targets) and those that cannot
// (gaps).
type targetList struct {
	targets []target
	gaps    []fault.Unchecked
	partial bool // listing sshd's listeners failed, so some may be missing
}

func listTargets(ctx context.Context, server *sshd.Server, listValid func() []cluster.SSHKey) (list targetList) {
	set, err := server.Settings(ctx)
	var endpoints []sshd.Endpoint
	if err == nil {
		endpoints, err = server.ListEndpoints(ctx, set)
	}
	if err != nil {
		list.partial = true
		list.gaps = []fault.Unchecked{describeUnasked("", err)}
	}

	for _, e := range endpoints {
		t := target{name: e.Name, user: set.Account.Name, maxAuthTries: server.FindMaxAuthTries(ctx, e)}
		switch {
		case slices.ContainsFunc(endpoints, e.IsTwinOf):
			continue
		case e.Path != "":
			t.connect = func(ctx context.Context) (net.Conn, error) { return connectUnix(ctx, e.Path) }
		case e.Address.IsValid():
			penalties, known := server.FindPenalties(ctx, e)
			t.connect = func(ctx context.Context) (net.Conn, error) { return connectTCP(ctx, e.Address, penalties, known) }
			if server.ReadsTargets(ctx, set, e) {
				t.listValid = listValid
			}
		default:
			list.gaps = append(list.gaps, describeUnasked(e.Name, errors.New("noded cannot connect to such a socket")))
			continue
		}

		list.targets = append(list.targets, t)
	}

	return list
}

func connectUnix(ctx context.Context, path string) (net.Conn, error) {
	conn, err := paths.DialUnix(ctx, path)
	if err != nil {
		return nil, err
	}
	if uid, err := paths.PeerUID(conn); err != nil || uid != 0 {
		return nil, errors.Join(errors.New("the socket is not root's"), conn.Close())
	}
	return conn, nil
}

var errPenalty = errors.New("a refused key could make it block an address that is in use (PerSourcePenalties)")

// connectTCP connects to the local sshd from an otherwise unused loopback address, because sshd and
// fail2ban block addresses that fail to authenticate. IPv6 has no spare loopback address, so an IPv6
// wildcard listener is tried over IPv4 first.
//
// p holds sshd's PerSourcePenalties settings, and the parameter known says whether those settings
// are known. connectTCP returns errPenalty if the test could make sshd block an address that other
// clients use.
func connectTCP(ctx context.Context, at netip.AddrPort, p sshkeys.Penalties, known bool) (net.Conn, error) {
	blocks := p != sshkeys.Penalties{}
	if at.Addr().Is4() || at.Addr().IsUnspecified() {
		if blocks && p.Bits <= 8 { // sshd would block all of 127.0.0.0/8 at once
			return nil, errPenalty
		}

		conn, err := connectIPv4(ctx, at)
		if at.Addr().Is4() || !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
		at = netip.AddrPortFrom(netip.IPv6Loopback(), at.Port())
	}

	if blocks || !known {
		return nil, errPenalty
	}
	return loopback.NewDialer(at.Addr()).DialContext(ctx, "tcp", at.String())
}

func connectIPv4(ctx context.Context, at netip.AddrPort) (net.Conn, error) {
	if at.Addr().IsUnspecified() {
		at = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port())
	}

	sockets, err := system.Proc.ListTCPListeners()
	if err != nil {
		return nil, err
	}
	// Do not connect if another user owns the IPv4 socket. If sshd listens only on IPv6, any user could
	// have bound the same port for IPv4.
	for _, l := range sockets {
		reached := l.Local == at || (l.Local.Port() == at.Port() && l.Local.Addr() == netip.IPv4Unspecified())
		if reached && l.UID != 0 && int(l.UID) != os.Geteuid() {
			return nil, syscall.ECONNREFUSED
		}
	}

	return loopback.NewDialer(at.Addr()).DialContext(ctx, "tcp", at.String())
}
