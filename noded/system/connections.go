package system

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
)

// Connection is a TCP socket.
type Connection struct {
	Local, Remote netip.AddrPort
	Inode         string // socket inode; "0" if no process has accepted the connection yet
	Listens       bool   // true for a listening socket
}

// Link returns the socket's name as it appears in the links in /proc/PID/fd.
func (c Connection) Link() string { return "socket:[" + c.Inode + "]" }

// ConnectionFilter says which connections to list.
type ConnectionFilter struct {
	Remote uint16 // remote port to match; 0 matches any
	All    bool   // if true, include listening and half-open (SYN-RECEIVED) sockets
}

// States of TCP, as the kernel numbers them.
const (
	tcpEstablished = 1
	tcpOpening     = 3 // the state SYN-RECEIVED
	tcpListen      = 10
)

// states returns the TCP states that w selects, as a bit mask.
func (w ConnectionFilter) states() uint32 {
	if w.All {
		return 1<<tcpEstablished | 1<<tcpOpening | 1<<tcpListen
	}
	return 1 << tcpEstablished
}

func (w ConnectionFilter) selectConnections(sockets []socket) (list []Connection) {
	list = slices.Grow(list, len(sockets))
	for _, s := range sockets {
		if w.states()&(1<<s.state) != 0 && (w.Remote == 0 || w.Remote == s.Remote.Port()) {
			list = append(list, s.Connection)
		}
	}
	return list
}

// Connections lists the connections in the network namespace of this program.
func (d ProcDir) Connections(w ConnectionFilter) ([]Connection, error) {
	list, err := diagConnections(w)
	if err != nil {
		// The kernel may lack sock_diag, so fall back to the files in /proc/net.
		if list, err = readConnections(filepath.Join(string(d), "net"), w); err != nil {
			return nil, fmt.Errorf("list connections: %w", err)
		}
	}
	return list, nil
}

// ConnectionsOf lists the connections in the network namespace of a process.
func (d ProcDir) ConnectionsOf(pid int, w ConnectionFilter) ([]Connection, error) {
	return readConnections(d.File(pid, "net"), w)
}

// readConnections reads the TCP connections from dir, which is /proc/net or /proc/PID/net. Unlike
// sock_diag, this works on every kernel.
func readConnections(dir string, w ConnectionFilter) (list []Connection, err error) {
	for _, name := range []string{"tcp", "tcp6"} {
		sockets, err := listSocketsInFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		list = append(list, w.selectConnections(sockets)...)
	}
	return list, nil
}
