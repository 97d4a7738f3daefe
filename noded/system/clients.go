package system

import (
	"os"
	"slices"
)

// ListUnconnected returns the processes in list that have no TCP connection to any of the given remote
// ports. It checks the network namespace of each process, because a socket is listed only in its own
// namespace.
func (d ProcDir) ListUnconnected(list []Process, ports []uint16) (unconnected []Process, err error) {
	networks := map[string][]Connection{}
	for _, p := range list {
		network := d.findOtherNetwork(p.PID)
		if _, ok := networks[network]; !ok {
			if networks[network], err = d.listConnectionsIn(network, p.PID); err != nil {
				return nil, err
			}
		}

		own := d.Sockets(p.PID)
		if !slices.ContainsFunc(networks[network], func(c Connection) bool {
			return slices.Contains(ports, c.Remote.Port()) && slices.Contains(own, c.Link())
		}) {
			unconnected = append(unconnected, p)
		}
	}
	return unconnected, nil
}

// findOtherNetwork returns the name of a process's network namespace, or "" if it is the caller's own
// namespace or cannot be read.
func (d ProcDir) findOtherNetwork(pid int) string {
	own, _ := os.Readlink(string(d) + "/thread-self/ns/net")
	theirs, _ := os.Readlink(d.File(pid, "ns/net"))
	if theirs == own {
		return ""
	}
	return theirs
}

// listConnectionsIn lists the TCP connections in the network namespace of the process pid. network is
// the result of findOtherNetwork for that process.
func (d ProcDir) listConnectionsIn(network string, pid int) ([]Connection, error) {
	if network == "" {
		return d.Connections(ConnectionFilter{})
	}
	list, _ := d.ConnectionsOf(pid, ConnectionFilter{}) // empty if the process has exited
	return list, nil
}

// HasOtherRoot reports whether a process has a different root directory than the caller. It returns
// false if that cannot be determined.
func (d ProcDir) HasOtherRoot(pid int) bool {
	own, err := os.Stat("/")
	if err != nil {
		return false
	}
	theirs, err := os.Stat(d.File(pid, "root"))
	return err == nil && !os.SameFile(own, theirs)
}
