package processes

import (
	"os"
	"slices"
)

// ListUnconnected returns those of the processes that have no connection to any of the ports.
// It looks into the network namespace of each, because no other one lists its sockets.
func (d Dir) ListUnconnected(list []Process, ports []uint16) (unconnected []Process, err error) {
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

// findOtherNetwork returns the name of a process's network namespace, or "" if that is the one
// of this program or unknown.
func (d Dir) findOtherNetwork(pid int) string {
	own, _ := os.Readlink(string(d) + "/thread-self/ns/net")
	theirs, _ := os.Readlink(d.File(pid, "ns/net"))
	if theirs == own {
		return ""
	}
	return theirs
}

// listConnectionsIn lists the connections of a namespace that findOtherNetwork has named.
func (d Dir) listConnectionsIn(network string, pid int) ([]Connection, error) {
	if network == "" {
		return d.Connections(Filter{})
	}
	list, _ := d.ConnectionsOf(pid, Filter{}) // none, if the process has ended
	return list, nil
}

// HasOtherRoot reports whether a process is known to have another root folder than this program.
func (d Dir) HasOtherRoot(pid int) bool {
	own, err := os.Stat("/")
	if err != nil {
		return false
	}
	theirs, err := os.Stat(d.File(pid, "root"))
	return err == nil && !os.SameFile(own, theirs)
}
