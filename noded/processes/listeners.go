package processes

import (
	"fmt"
	"path/filepath"
	"slices"
)

// Listener is a TCP socket that listens, or a UDP socket.
type Listener struct {
	Connection
	Network string // tcp or udp
	UID     uint32 // of the process that made it
}

// Listeners lists those of the network namespace of this program.
func (d Dir) Listeners() ([]Listener, error) {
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

// ListTCPListeners is Listeners without UDP, whose tables take longer to read.
func (d Dir) ListTCPListeners() ([]Listener, error) {
	if list, err := diagListeners(); err == nil {
		return list, nil
	}
	return d.readListenerFiles("tcp", "tcp6") // the kernel has no sock_diag
}

// ListeningSockets lists those of a process's sockets at which it accepts TCP connections.
func (d Dir) ListeningSockets(pid int) (links []string) {
	for _, l := range d.ListListenersOf(pid) {
		links = append(links, l.Link())
	}
	return links
}

// ListListenersOf returns the TCP sockets at which a process listens.
func (d Dir) ListListenersOf(pid int) []Listener {
	own := d.Sockets(pid)
	if len(own) == 0 {
		return nil
	}
	return slices.DeleteFunc(d.listTCPListenersBeside(pid), func(l Listener) bool { return !slices.Contains(own, l.Link()) })
}

// listTCPListenersBeside lists those of the network namespace of a process. sock_diag is many times
// faster than the files, but knows only the namespace of this program.
func (d Dir) listTCPListenersBeside(pid int) []Listener {
	if d == System && d.findOtherNetwork(pid) == "" {
		if list, err := diagListeners(); err == nil {
			return list
		}
	}
	list, _ := Dir(d.File(pid, "")).readListenerFiles("tcp", "tcp6") // none, if the process has ended
	return list
}

// readListenerFiles reads files in net of proc(5). Those of TCP also list every connection.
func (d Dir) readListenerFiles(names ...string) (list []Listener, err error) {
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
