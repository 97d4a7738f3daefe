package lab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"rolekey/cluster"
)

// These environment variables tell a re-executed copy of the calling program what to run: the cluster's
// supervisor (holderEnv), the init process of a node (initEnv), or a Helper function (helperEnv).
const (
	holderEnv = "ROLEKEY_LAB_HOLDER"
	initEnv   = "ROLEKEY_LAB_INIT"
	helperEnv = "ROLEKEY_LAB_HELPER"
)

// getenv returns the value of the named variable in env. If the variable appears more than once, the
// last value wins.
func getenv(env []string, name string) string {
	value := ""
	for _, e := range env {
		if v, ok := strings.CutPrefix(e, name+"="); ok {
			value = v
		}
	}
	return value
}

// without returns a copy of env from which the named variables are removed. It also drops the variables
// that the cluster's processes must not inherit, such as the user's SSH agent, another node's
// ROLEKEY_ROOT, and another service manager's NOTIFY_SOCKET.
func without(env []string, names ...string) []string {
	var out []string
	for _, e := range env {
		name, _, _ := strings.Cut(e, "=")
		drop := strings.HasPrefix(name, "SSH_") || name == "NOTIFY_SOCKET" || name == "ROLEKEY_ROOT" || name == holderEnv || name == initEnv
		for _, n := range names {
			drop = drop || name == n
		}
		if !drop {
			out = append(out, e)
		}
	}
	return out
}

// execEnv returns env with ROLEKEY_ROOT, PATH and HOME set as in a root shell on node n, for
// IsolationLoopback.
func execEnv(n Node, bin string, env []string) []string {
	path := nodePath(n, bin, getenv(env, "PATH"))
	return append(without(env, "PATH", "HOME"), "ROLEKEY_ROOT="+n.Root, "PATH="+path, "HOME="+filepath.Join(n.Root, "root"))
}

// nodeEnv returns env adjusted for a process that runs as root on node n, in either isolation mode.
func (h *holder) nodeEnv(n *node, env []string) []string {
	if n.machine != nil {
		return machineEnv(env)
	}
	return execEnv(n.Node, h.state.Bin, env)
}

// livePIDs returns the pids of the node's running daemons. It must not take n.mu, because
// holder.publish calls it while that lock may already be held.
func (n *node) livePIDs() PIDs {
	var p PIDs
	for name, d := range n.daemons {
		if pid := d.livePID(); pid != 0 {
			p.set(name, pid)
		}
	}
	return p
}

// labNet holds the addresses and ports of a cluster.
type labNet struct {
	prefix string // first three bytes of the nodes' IPv4 addresses, such as "127.77.0"
	ports  cluster.Ports
}

func (l labNet) address(i int) string { return fmt.Sprintf("%s.%d", l.prefix, i) }

// addresses returns all addresses of node i, the primary one first.
func (l labNet) addresses(i int) []string {
	if l.prefix == machineNet {
		return []string{l.address(i), machineV6(i)}
	}
	return []string{l.address(i)}
}

// chooseNet chooses the addresses and ports of a cluster. A cluster in its own network namespace gets a
// fixed prefix. A cluster on the host's loopback interface gets a random unused prefix in 127.0.0.0/8.
// If another program occupies one of the usual ports on all addresses, such a cluster also gets a
// different port.
func chooseNet(s spec) (labNet, error) {
	l := labNet{prefix: "127.77.0", ports: s.Ports}
	if s.Machines {
		l.prefix = machineNet
		return l, nil
	}
	if s.Namespaces {
		return l, nil
	}

	for range 20 {
		l.prefix = fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(256))
		ports, err := freePorts(l.address(1), s.Ports)
		if err == nil && l.unused(s.Nodes, ports) {
			l.ports = ports
			return l, nil
		}
	}
	return labNet{}, errors.New("find free loopback addresses: 20 random prefixes were in use")
}

// unused reports whether all ports of all nodes are free.
func (l labNet) unused(nodes int, p cluster.Ports) bool {
	for i := 1; i <= nodes; i++ {
		for _, port := range []uint16{p.Noded, p.Masterd, p.Gossip, p.RAPI, p.SSH} {
			if !bindable(l.address(i), port) {
				return false
			}
		}
	}
	return true
}

// freePorts returns p with each port that is in use on address replaced by a random free port.
func freePorts(address string, p cluster.Ports) (cluster.Ports, error) {
	for _, port := range []*uint16{&p.Noded, &p.Masterd, &p.Gossip, &p.RAPI, &p.SSH} {
		for try := 0; !bindable(address, *port); try++ {
			if try == 20 {
				return p, errors.New("find free port: 20 random ports were in use")
			}
			*port = uint16(20000 + rand.IntN(10000)) // stay below the kernel's ephemeral port range
		}
	}
	if !p.Valid() {
		return p, errors.New("find free ports: one was chosen twice")
	}
	return p, nil
}

func bindable(address string, port uint16) bool {
	l, err := net.Listen("tcp4", net.JoinHostPort(address, itoa(int(port))))
	if err != nil {
		return false
	}
	l.Close()
	return true
}

func ownerOf(st os.FileInfo) int { return int(st.Sys().(*syscall.Stat_t).Uid) }
