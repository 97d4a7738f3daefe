package lab

import (
	"fmt"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"
)

// The network that connects the nodes with IsolationNetns. The bridge is in the network namespace of
// the holder (the cluster's supervisor process). bridgeV4 and bridgeV6 are the holder's own addresses,
// from which tests and the sshd readiness check connect.
const (
	bridgeDevice = "br0"
	bridgeV4     = "10.77.0.254"
	bridgeV6     = "fd77::fe"
	machineNet   = "10.77.0"
)

// machineV6 returns the IPv6 address of node i with IsolationNetns.
func machineV6(i int) string { return fmt.Sprintf("fd77::%x", i) }

// prefixed appends the prefix length of the bridge's network to address.
func prefixed(address string) string {
	if isV6(address) {
		return address + "/64"
	}
	return address + "/24"
}

func isV6(address string) bool {
	a, err := netip.ParseAddr(address)
	return err == nil && a.Is6()
}

// nodad returns the "ip addr add" option that disables duplicate address detection, so that an IPv6
// address is usable immediately. It returns "" for an IPv4 address.
func nodad(address string) string {
	if isV6(address) {
		return " nodad"
	}
	return ""
}

// setUpBridge prepares this process's namespaces for IsolationNetns: it makes mounts private and
// creates the bridge that connects the nodes. It returns the path of the ip program.
func setUpBridge() (ip string, err error) {
	if ip, err = findIP(); err != nil {
		return "", err
	}

	// Make all mounts private, so that later mounts do not propagate to the host's namespace.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return "", kindf(kindNoNamespaces, "make mounts private: %v", err)
	}

	lines := []string{
		"link set lo up",
		"link add " + bridgeDevice + " type bridge forward_delay 0 stp_state 0 mcast_snooping 0",
		"link set " + bridgeDevice + " up",
	}
	for _, a := range []string{bridgeV4, bridgeV6} {
		lines = append(lines, "addr add "+prefixed(a)+" dev "+bridgeDevice+nodad(a))
	}
	if err := runIP(ip, lines...); err != nil {
		return "", kindf(kindNoNamespaces, "set up the bridge: %v", err)
	}
	return ip, nil
}

// routeCutter implements network partitions for IsolationNetns. To separate two nodes, it adds a route
// on each. The route sends the packets for the other node to a device that drops all packets silently.
type routeCutter struct{ ip string }

func (c routeCutter) apply(s *spawner, verb string, pairs [][2]*node) error {
	batches := map[*node]*strings.Builder{}
	for _, p := range pairs {
		for _, way := range [][2]*node{p, {p[1], p[0]}} {
			b := batches[way[0]]
			if b == nil {
				b = new(strings.Builder)
				batches[way[0]] = b
			}
			for i, to := range way[1].Addresses {
				fmt.Fprintf(b, "route %s %s dev %s src %s\n", verb, to, dropDevice, way[0].Addresses[i])
			}
		}
	}

	for n, b := range batches {
		if err := ipBatch(s, c.ip, n.machine, b.String()); err != nil {
			return fmt.Errorf("on %s: %w", n.Name, err)
		}
	}
	return nil
}
