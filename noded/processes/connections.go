package processes

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
)

// Connection is a TCP socket.
type Connection struct {
	Local, Remote netip.AddrPort
	Inode         string // "0" if no process has accepted it yet
	Listens       bool   // the socket accepts connections and is none itself
}

// Link returns the name of the socket in the links of proc(5).
func (c Connection) Link() string { return "socket:[" + c.Inode + "]" }

// Filter says which connections to list.
type Filter struct {
	Remote uint16 // the port at the other end; 0: any
	All    bool   // also listening sockets, and connections that only the other end may consider established
}

// States of TCP, as the kernel numbers them.
const (
	tcpEstablished = 1
	tcpOpening     = 3 // SYN-RECEIVED
	tcpListen      = 10
)

// states returns a bit mask of the wanted states.
func (w Filter) states() uint32 {
	if w.All {
		return 1<<tcpEstablished | 1<<tcpOpening | 1<<tcpListen
	}
	return 1 << tcpEstablished
}

func (w Filter) selectConnections(sockets []socket) (list []Connection) {
	list = slices.Grow(list, len(sockets))
	for _, s := range sockets {
		if w.states()&(1<<s.state) != 0 && (w.Remote == 0 || w.Remote == s.Remote.Port()) {
			list = append(list, s.Connection)
		}
	}
	return list
}

// Connections lists the connections in the network namespace of this program.
func (d Dir) Connections(w Filter) ([]Connection, error) {
	list, err := diagConnections(w)
	if err != nil { // the kernel has no sock_diag
		if list, err = readConnections(filepath.Join(string(d), "net"), w); err != nil {
			return nil, fmt.Errorf("list connections: %w", err)
		}
	}
	return list, nil
}

// ConnectionsOf lists the connections in the network namespace of a process.
func (d Dir) ConnectionsOf(pid int, w Filter) ([]Connection, error) {
	return readConnections(d.File(pid, "net"), w)
}

// readConnections reads the connections from a folder net of proc(5). Every kernel
// has it.
func readConnections(dir string, w Filter) (list []Connection, err error) {
	for _, name := range []string{"tcp", "tcp6"} {
		sockets, err := listSocketsInFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		list = append(list, w.selectConnections(sockets)...)
	}
	return list, nil
}
