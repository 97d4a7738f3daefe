package logins

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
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

// began returns when the first process that serves a login started, counted from
// the start of the machine. sshd checks the key later.
func (l *login) began() time.Duration { return l.first().Began }

// first returns the oldest process that serves a login. It lasts as long as the connection.
func (l *login) first() processes.Process {
	return slices.MinFunc(l.serves, func(a, b processes.Process) int { return cmp.Or(cmp.Compare(a.Began, b.Began), a.PID-b.PID) })
}

// name returns a text that no other connection has during this boot.
func (l *login) name() string { return l.first().Name() + " from " + l.conn.Remote.String() }

func (l *login) isServedBy(pid int) bool {
	return slices.ContainsFunc(l.serves, func(p processes.Process) bool { return p.PID == pid })
}

// logins finds the connections to the account that any sshd of this machine serves,
// whatever port it listens on or used to.
func (s *Sessions) logins(d SSHD) (found []*login, err error) {
	serve, err := s.serving(d)
	if len(serve) == 0 || err != nil {
		return nil, err
	}
	open, err := s.open(serve)
	if err != nil {
		return nil, err
	}
	found, serve = s.findLoginsWithoutTCP(serve)
	at := map[string]*login{}
	for _, p := range serve {
		served := incoming(s.proc.Sockets(p.PID), open)
		ours := choose(served, s.here)
		if len(served) > 0 && len(ours) == 0 || !s.proc.SharesRoot(p) {
			s.others[p.PID] = p.Inode // it belongs to another node or a container until it ends
			continue
		}
		for _, c := range ours {
			l := at[c.Link()]
			if l == nil {
				l = &login{conn: c}
				at[c.Link()], found = l, append(found, l)
			}
			l.serves = append(l.serves, p)
		}
	}
	return found, nil
}

// findLoginsWithoutTCP returns those logins, and the processes that serve others. Where nodes share a
// machine, only an address tells whose a login is.
func (s *Sessions) findLoginsWithoutTCP(serve []processes.Process) (found []*login, rest []processes.Process) {
	rest = slices.Clone(serve)
	for _, p := range serve {
		if len(s.cfg.Local) == 0 && s.proc.ServesWithoutTCP(p) && s.proc.SharesRoot(p) {
			l := &login{serves: append([]processes.Process{p}, processes.Descendants(p.PID, serve)...)}
			found, rest = append(found, l), slices.DeleteFunc(rest, func(p processes.Process) bool { return l.isServedBy(p.PID) })
		}
	}
	return found, rest
}

// here reports whether a connection came to this node.
func (s *Sessions) here(c processes.Connection) bool {
	return len(s.cfg.Local) == 0 || slices.Contains(s.cfg.Local, c.Local.Addr())
}

// incoming returns the connection by which the login came to a process of sshd. The
// process may hold further connections, which it forwards.
//
// The login came to a port where another process listens. If there is no such port,
// as after a change of sshd's port, incoming returns all connections except those to
// ports where the process itself listens.
func incoming(links []string, open map[string]processes.Connection) []processes.Connection {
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
	if others := choose(all, func(c processes.Connection) bool { return ports[false][c.Local.Port()] }); len(others) > 0 {
		return others
	}
	return choose(all, func(c processes.Connection) bool { return !ports[true][c.Local.Port()] })
}

func choose(list []processes.Connection, wanted func(processes.Connection) bool) (chosen []processes.Connection) {
	for _, c := range list {
		if wanted(c) {
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// open lists the TCP sockets in the network namespaces of these processes, by their
// names in /proc.
func (s *Sessions) open(serve []processes.Process) (map[string]processes.Connection, error) {
	list, err := s.proc.Connections(processes.Filter{All: true})
	if err == nil && len(s.cfg.Local) == 0 { // no other node shares this machine
		var more []processes.Connection
		more, err = s.elsewhere(serve)
		list = append(list, more...)
	}
	if err != nil {
		return nil, err
	}
	found := make(map[string]processes.Connection, len(list))
	for _, c := range list {
		found[c.Link()] = c
	}
	return found, nil
}

// elsewhere lists the TCP sockets in the other network namespaces of these processes.
// An sshd for a management network may have one.
func (s *Sessions) elsewhere(serve []processes.Process) (list []processes.Connection, err error) {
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
