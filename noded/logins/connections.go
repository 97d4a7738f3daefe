package logins

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

// login is a connection to the account.
type login struct {
	conn   processes.Connection // zero: it did not come by TCP
	serves []processes.Process  // the processes of sshd that serve it
	auth   authInfo
	logged *systemd.Login // sshd's entry in the journal; nil: none
	id     identity
	known  knownLogin // zero unless it is identified

	several   bool // sshd may have demanded several methods
	journaled bool // sshd logs to a journal, so a doubt ends nothing
	guessed   bool // only the times of files give id, and the journal's entry is still to come
}

// findStartTime returns when the first process that serves a login started, counted from
// the start of the machine. sshd checks the key later.
func (l *login) findStartTime() time.Duration { return l.findOldestProcess().Began }

// findOldestProcess returns the oldest process that serves a login. It lasts as long as the connection.
func (l *login) findOldestProcess() processes.Process {
	return slices.MinFunc(l.serves, func(a, b processes.Process) int { return cmp.Or(cmp.Compare(a.Began, b.Began), a.PID-b.PID) })
}

// name returns a text that no other connection has during this boot.
func (l *login) name() string {
	return l.findOldestProcess().Name() + " from " + l.conn.Remote.String()
}

func (l *login) isServedBy(pid int) bool {
	return slices.ContainsFunc(l.serves, func(p processes.Process) bool { return p.PID == pid })
}

// findLogins finds the connections to the account that any sshd of this machine serves,
// whatever port it listens on or used to.
func (s *Sessions) findLogins(serve []processes.Process) (found []*login, err error) {
	if len(serve) == 0 {
		return nil, nil
	}

	links := map[int][]string{}
	for _, p := range serve {
		links[p.PID] = s.proc.Sockets(p.PID)
	}
	open, err := s.listSockets(serve, links)
	if err != nil {
		return nil, err
	}

	found, serve = s.findLoginsWithoutTCP(serve, func(p processes.Process) bool { return len(selectIncoming(links[p.PID], open)) > 0 })
	at := map[string]*login{}
	for _, p := range serve {
		served := selectIncoming(links[p.PID], open)
		ours := selectConnections(served, s.isForThisNode)
		if (len(served) > 0 && len(ours) == 0) || !s.proc.SharesRoot(p) {
			s.others[p.ID] = true // it belongs to another node or a container until it ends
			continue
		}

		for _, c := range ours {
			l := at[c.Link()]
			if l == nil {
				l = &login{conn: c}
				at[c.Link()] = l
				found = append(found, l)
			}
			l.serves = append(l.serves, p)
		}
	}

	return found, nil
}

// findLoginsWithoutTCP returns those logins, and the processes that serve others. Where nodes share a
// machine, only an address tells whose a login is.
func (s *Sessions) findLoginsWithoutTCP(serve []processes.Process, hasTCP func(processes.Process) bool) (found []*login, rest []processes.Process) {
	rest = slices.Clone(serve)
	for _, p := range serve {
		if len(s.cfg.Local) == 0 && !hasTCP(p) && s.proc.ServesWithoutTCP(p) && s.proc.SharesRoot(p) {
			l := &login{serves: append([]processes.Process{p}, processes.Descendants(p.PID, serve)...)}
			found = append(found, l)
			rest = slices.DeleteFunc(rest, func(p processes.Process) bool { return l.isServedBy(p.PID) })
		}
	}
	return found, rest
}

// isForThisNode reports whether a connection came to this node.
func (s *Sessions) isForThisNode(c processes.Connection) bool {
	return len(s.cfg.Local) == 0 || slices.Contains(s.cfg.Local, c.Local.Addr())
}

// selectIncoming returns the connection by which the login came to a process of sshd. The
// process may hold further connections, which it forwards.
//
// The login came to a port where another process listens. If there is no such port,
// as after a change of sshd's port, incoming returns all connections except those to
// ports where the process itself listens.
func selectIncoming(links []string, open map[string]processes.Connection) []processes.Connection {
	var all []processes.Connection
	for _, link := range links {
		if c, ok := open[link]; ok && !c.Listens {
			all = append(all, c)
		}
	}
	if len(all) < 2 {
		return all
	}
	ports := map[bool]map[uint16]bool{true: {}, false: {}} // by whether this process listens there
	for link, l := range open {
		if l.Listens {
			ports[slices.Contains(links, link)][l.Local.Port()] = true
		}
	}
	if others := selectConnections(all, func(c processes.Connection) bool { return ports[false][c.Local.Port()] }); len(others) > 0 {
		return others
	}
	return selectConnections(all, func(c processes.Connection) bool { return !ports[true][c.Local.Port()] })
}

func selectConnections(list []processes.Connection, wanted func(processes.Connection) bool) (chosen []processes.Connection) {
	for _, c := range list {
		if wanted(c) {
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// listSockets returns the TCP sockets of these processes, and the listeners in their network namespaces,
// by their names in /proc. links has the names of the sockets of each process.
func (s *Sessions) listSockets(serve []processes.Process, links map[int][]string) (map[string]processes.Connection, error) {
	if found := s.lookUpLogged(serve, links); found != nil {
		return found, nil
	}

	list, err := s.proc.Connections(processes.Filter{All: true})
	if err == nil && len(s.cfg.Local) == 0 { // no other node shares this machine
		var more []processes.Connection
		more, err = s.listSocketsOfOtherNamespaces(serve)
		list = append(list, more...)
	}
	if err != nil {
		return nil, err
	}

	found := map[string]processes.Connection{}
	isHeld := map[string]bool{}
	for _, link := range slices.Concat(slices.Collect(maps.Values(links))...) {
		isHeld[link] = true
	}
	for _, c := range list {
		if c.Listens || isHeld[c.Link()] {
			found[c.Link()] = c
		}
	}
	return found, nil
}

// lookUpLogged asks the kernel only for the connections that the journal names for a few processes. It
// returns nil unless each process holds one of them.
func (s *Sessions) lookUpLogged(serve []processes.Process, links map[int][]string) map[string]processes.Connection {
	const few = 8
	if len(serve) > few {
		return nil
	}
	found := map[string]processes.Connection{}
	for _, p := range serve {
		e := s.logged.findEntry(&login{serves: []processes.Process{p}})
		if e == nil || !e.From.IsValid() || slices.ContainsFunc(serve, func(parent processes.Process) bool { return parent.PID == p.Parent }) {
			continue
		}
		list, _ := s.proc.Connections(processes.Filter{Remote: e.From.Port()}) // the caller then lists all
		for _, c := range list {
			if c.Remote == e.From {
				found[c.Link()] = c
			}
		}
	}
	if slices.ContainsFunc(serve, func(p processes.Process) bool { return len(selectIncoming(links[p.PID], found)) != 1 }) {
		return nil
	}
	return found
}

// listSocketsOfOtherNamespaces lists the TCP sockets in the other network namespaces of these processes.
// An sshd for a management network may have one.
func (s *Sessions) listSocketsOfOtherNamespaces(serve []processes.Process) (list []processes.Connection, err error) {
	here, err := os.Readlink(filepath.Join(string(s.proc), "thread-self", "ns", "net"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // this kernel has no network namespaces
	}
	if err != nil {
		return nil, fmt.Errorf("read the network namespace: %w", err)
	}
	seen := map[string]bool{here: true}
	for _, p := range serve {
		space, err := os.Readlink(s.proc.File(p.PID, "ns/net"))
		if err != nil || seen[space] {
			continue // the process has ended, or its namespace is known
		}
		if there, err := s.proc.ConnectionsOf(p.PID, processes.Filter{All: true}); err == nil {
			seen[space] = true
			list = append(list, there...)
		}
	}
	return list, nil
}
