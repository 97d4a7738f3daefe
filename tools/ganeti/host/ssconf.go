package host

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"rolekey/cluster"
)

// ErrNoGaneti means that this machine is not a node of Ganeti: not yet, or not any more.
var ErrNoGaneti = errors.New("this machine is not a node of Ganeti")

// ReadNames returns the node names of this machine and of Ganeti's master, according to Ganeti's ssconf
// files.
func (l *Local) ReadNames() (self, master cluster.Name, err error) {
	if master, err = l.readName("master_node"); err != nil {
		return "", "", err
	}

	addresses, err := l.readAddresses()
	if err != nil {
		return "", "", err
	}

	hostname, err := os.ReadFile(l.layout.In("/proc/sys/kernel/hostname"))
	if err != nil {
		return "", "", err
	}
	self, err = findSelf(strings.ToLower(strings.TrimSpace(string(hostname))), addresses, isOwnAddress)
	return self, master, err
}

// findSelf determines which of the given nodes is this machine. It looks for a unique match by full
// host name, then by primary address, and then by short name. Unlike Ganeti, findSelf makes no DNS
// lookup, because a lookup can stall.
func findSelf(hostname string, nodes map[cluster.Name][]netip.Addr, isOwn func(netip.Addr) bool) (cluster.Name, error) {
	for _, matches := range []func(cluster.Name) bool{
		func(n cluster.Name) bool { return string(n) == hostname },
		func(n cluster.Name) bool { return isOwn(nodes[n][0]) },
		func(n cluster.Name) bool { return strings.HasPrefix(string(n), hostname+".") },
	} {
		var found []cluster.Name
		for name := range nodes {
			if matches(name) {
				found = append(found, name)
			}
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}

	return "", fmt.Errorf("%w: no single node has its name %q or its address", ErrNoGaneti, hostname)
}

func isOwnAddress(a netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // on error, findSelf falls back to matching by name
	return slices.ContainsFunc(own, func(o net.Addr) bool {
		p, err := netip.ParsePrefix(o.String())
		return err == nil && p.Addr() == a
	})
}

func (l *Local) readName(key string) (cluster.Name, error) {
	path := l.inGaneti("ssconf_" + key)
	text, err := readOptional(path)
	if err != nil {
		return "", err
	}
	if len(text) == 0 {
		return "", fmt.Errorf("%w: %s is missing", ErrNoGaneti, path)
	}

	name, err := cluster.ParseName(strings.TrimSpace(string(text)))
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return name, nil
}

// readAddresses returns the addresses of Ganeti's nodes, the primary one first. It leaves out invalid lines.
func (l *Local) readAddresses() (map[cluster.Name][]netip.Addr, error) {
	nodes := map[cluster.Name][]netip.Addr{}
	for _, key := range []string{"node_primary_ips", "node_secondary_ips"} {
		pairs, err := readPairs(l.inGaneti("ssconf_"+key), " ")
		if err != nil {
			return nil, err
		}

		for _, p := range pairs {
			name, nameErr := cluster.ParseName(p.key)
			a, err := netip.ParseAddr(p.value)
			if nameErr == nil && err == nil && a.Zone() == "" && !slices.Contains(nodes[name], a) {
				nodes[name] = append(nodes[name], a)
			}
		}
	}
	return nodes, nil
}

func (l *Local) readCandidateCerts() (map[string]string, error) {
	pairs, err := readPairs(l.inGaneti("ssconf_master_candidates_certs"), "=")
	return indexPairs(pairs), err
}

// pair is one line of a Ganeti file that maps keys to values.
type pair struct{ key, value string }

func readPairs(path, separator string) (pairs []pair, err error) {
	text, err := readOptional(path)
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), separator); ok {
			pairs = append(pairs, pair{key, value})
		}
	}
	return pairs, err
}

func indexPairs(pairs []pair) map[string]string {
	values := map[string]string{}
	for _, p := range pairs {
		values[p.key] = p.value
	}
	return values
}
