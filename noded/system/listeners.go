package system

import (
	"fmt"
	"path/filepath"
	"slices"
)

// Listener is a TCP socket that listens, or a UDP socket.
type Listener struct {
	Connection
	Network string // "tcp" or "udp"
	UID     uint32 // user ID of the process that created the socket
}

// Listeners lists the listening TCP sockets and the UDP sockets in the caller's network namespace.
func (d ProcDir) Listeners() ([]Listener, error) {
	tcp, err := d.ListTCPListeners()
	if err != nil {
		return nil, err
	}
	udp, err := d.readListenerFiles("udp", "udp6")
	if err != nil {
		return nil, err
	}
	return append(tcp, udp...), nil
}

// ListTCPListeners is like Listeners, but omits UDP sockets, which take longer to list.
func (d ProcDir) ListTCPListeners() ([]Listener, error) {
	if list, err := diagListeners(); err == nil {
		return list, nil
	}
	return d.readListenerFiles("tcp", "tcp6") // fallback for a kernel without sock_diag
}

// ListeningSockets returns the names (see Connection.Link) of the TCP sockets on which a process
// listens.
func (d ProcDir) ListeningSockets(pid int) (links []string) {
	for _, l := range d.ListListenersOf(pid) {
		links = append(links, l.Link())
	}
	return links
}

// ListListenersOf returns the TCP sockets at which a process listens.
func (d ProcDir) ListListenersOf(pid int) []Listener {
	own := d.Sockets(pid)
	if len(own) == 0 {
		return nil
	}
	return slices.DeleteFunc(d.listTCPListenersInNamespace(pid), func(l Listener) bool { return !slices.Contains(own, l.Link()) })
}

// listTCPListenersInNamespace lists the listening TCP sockets in the network namespace of the process pid.
// It prefers sock_diag, which is many times faster than the files in /proc, but covers only the
// caller's own namespace.
func (d ProcDir) listTCPListenersInNamespace(pid int) []Listener {
	if d == Proc && d.findOtherNetwork(pid) == "" {
		if list, err := diagListeners(); err == nil {
			return list
		}
	}
	list, _ := ProcDir(d.File(pid, "")).readListenerFiles("tcp", "tcp6") // empty if the process has exited
	return list
}

// readListenerFiles returns the listeners in the named socket tables of /proc/net, such as "tcp" and
// "udp6". It skips the connections that the TCP tables also contain.
func (d ProcDir) readListenerFiles(names ...string) (list []Listener, err error) {
	for _, name := range names {
		sockets, err := listSocketsInFile(filepath.Join(string(d), "net", name))
		if err != nil {
			return nil, fmt.Errorf("list sockets: %w", err)
		}
		for _, s := range sockets {
			if network := name[:3]; s.Listens || network == "udp" {
				list = append(list, Listener{s.Connection, network, s.uid})
			}
		}
	}
	return list, nil
}
