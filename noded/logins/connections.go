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

	"rolekey/noded/system"
)

// login is an SSH connection to the managed account, authenticated or not.
type login struct {
	conn   system.Connection // the client's connection; zero if it is not TCP
	serves []system.Process  // the sshd processes that serve the connection
	auth   authInfo
	logged *system.Login // sshd's journal entry for this login, or nil
	id     identity
	known  knownLogin // what is recorded about the login; zero unless it is identified

	severalMethods bool // true if sshd may have required several authentication methods
	// journaled is true if sshd logs to a journal. The mere suspicion that the login used a revoked key
	// is then not enough to end the login.
	journaled bool
	guessed   bool // true if id is based only on file timestamps, and a journal entry is still expected
}

// findStartTime returns the start time of the login's oldest sshd process, as time since boot. sshd
// checks the client's key after that time.
func (l *login) findStartTime() time.Duration { return l.findOldestProcess().Began }

// findOldestProcess returns the oldest process that serves a login. That process lasts as long as the
// connection.
func (l *login) findOldestProcess() system.Process {
	return slices.MinFunc(l.serves, func(a, b system.Process) int { return cmp.Or(cmp.Compare(a.Began, b.Began), a.PID-b.PID) })
}

// name returns an identifier of the connection that is unique during this boot.
func (l *login) name() string {
	return l.findOldestProcess().Name() + " from " + l.conn.Remote.String()
}

func (l *login) isServedBy(pid int) bool {
	return slices.ContainsFunc(l.serves, func(p system.Process) bool { return p.PID == pid })
}

// findLogins groups the given sshd processes into logins, one for each client connection. It covers
// every sshd on this machine, whichever port that sshd listens on or has listened on.
func (s *Sessions) findLogins(serve []system.Process) (found []*login, err error) {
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

	found, serve = s.findLoginsWithoutTCP(serve, func(p system.Process) bool { return len(selectIncoming(links[p.PID], open)) > 0 })
	at := map[string]*login{}
	for _, p := range serve {
		served := selectIncoming(links[p.PID], open)
		ours := selectConnections(served, s.isForThisNode)
		if (len(served) > 0 && len(ours) == 0) || !s.proc.SharesRoot(p) {
			// The process serves another node or a container, so skip it for the rest of its life.
			s.others[p.ProcessID] = true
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

// findLoginsWithoutTCP searches the given sshd processes for logins that did not come over TCP. It
// returns these logins and the remaining processes. It finds no logins if several nodes share the
// machine, because only the local IP address shows which node a login belongs to.
func (s *Sessions) findLoginsWithoutTCP(serve []system.Process, hasTCP func(system.Process) bool) (found []*login, rest []system.Process) {
	rest = slices.Clone(serve)
	for _, p := range serve {
		if len(s.cfg.Local) == 0 && !hasTCP(p) && s.proc.ServesWithoutTCP(p) && s.proc.SharesRoot(p) {
			l := &login{serves: append([]system.Process{p}, system.Descendants(p.PID, serve)...)}
			found = append(found, l)
			rest = slices.DeleteFunc(rest, func(p system.Process) bool { return l.isServedBy(p.PID) })
		}
	}
	return found, rest
}

// isForThisNode reports whether c is addressed to this node rather than to another node on the same
// machine.
func (s *Sessions) isForThisNode(c system.Connection) bool {
	return len(s.cfg.Local) == 0 || slices.Contains(s.cfg.Local, c.Local.Addr())
}

// selectIncoming picks the client's connection among the sockets of one sshd process. The process may
// also hold forwarded connections. The argument links lists the process's sockets by their names in
// /proc, and the argument open maps such names to TCP sockets.
//
// The client's connection is recognized by a local port on which another process listens. If there is
// no such port, as after a change of sshd's port, selectIncoming returns all connections except those
// to ports on which the process itself listens.
func selectIncoming(links []string, open map[string]system.Connection) []system.Connection {
	var all []system.Connection
	for _, link := range links {
		if c, ok := open[link]; ok && !c.Listens {
			all = append(all, c)
		}
	}
	if len(all) < 2 {
		return all
	}

	// ports[true] is the set of ports on which this process listens, and ports[false] the set on which
	// other processes listen.
	ports := map[bool]map[uint16]bool{true: {}, false: {}}
	for link, l := range open {
		if l.Listens {
			ports[slices.Contains(links, link)][l.Local.Port()] = true
		}
	}

	if others := selectConnections(all, func(c system.Connection) bool { return ports[false][c.Local.Port()] }); len(others) > 0 {
		return others
	}
	return selectConnections(all, func(c system.Connection) bool { return !ports[true][c.Local.Port()] })
}

func selectConnections(list []system.Connection, wanted func(system.Connection) bool) (chosen []system.Connection) {
	for _, c := range list {
		if wanted(c) {
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// listSockets returns the TCP sockets of the processes in serve, and the listeners in their network
// namespaces, keyed by their link names in /proc ("socket:[inode]"). links holds those names for each
// PID. If lookUpLogged succeeds, only the clients' connections are returned.
func (s *Sessions) listSockets(serve []system.Process, links map[int][]string) (map[string]system.Connection, error) {
	if found := s.lookUpLogged(serve, links); found != nil {
		return found, nil
	}

	list, err := s.proc.Connections(system.ConnectionFilter{All: true})
	// Include other network namespaces only if no other node shares this machine.
	if err == nil && len(s.cfg.Local) == 0 {
		var more []system.Connection
		more, err = s.listSocketsOfOtherNamespaces(serve)
		list = append(list, more...)
	}
	if err != nil {
		return nil, err
	}

	found := map[string]system.Connection{}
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

// lookUpLogged is a fast path for listSockets. Instead of listing all sockets, it asks the kernel only
// for the client connections that the journal has logged for the given processes. This works only if
// there are just a few processes, and each holds exactly one of the logged connections. Otherwise
// lookUpLogged returns nil.
func (s *Sessions) lookUpLogged(serve []system.Process, links map[int][]string) map[string]system.Connection {
	const few = 8
	if len(serve) > few {
		return nil
	}

	found := map[string]system.Connection{}
	for _, p := range serve {
		e := s.logged.findEntry(&login{serves: []system.Process{p}})
		if e == nil || !e.From.IsValid() || slices.ContainsFunc(serve, func(parent system.Process) bool { return parent.PID == p.Parent }) {
			continue
		}

		// An error can be ignored: the caller then falls back to listing all sockets.
		list, _ := s.proc.Connections(system.ConnectionFilter{Remote: e.From.Port()})
		for _, c := range list {
			if c.Remote == e.From {
				found[c.Link()] = c
			}
		}
	}

	if slices.ContainsFunc(serve, func(p system.Process) bool { return len(selectIncoming(links[p.PID], found)) != 1 }) {
		return nil
	}
	return found
}

// listSocketsOfOtherNamespaces lists the TCP sockets in the network namespaces of the processes in
// serve, except noded's own namespace. For example, an sshd for a management network may run in a
// separate namespace.
func (s *Sessions) listSocketsOfOtherNamespaces(serve []system.Process) (list []system.Connection, err error) {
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
			continue // the process has exited, or its namespace is already covered
		}
		if there, err := s.proc.ConnectionsOf(p.PID, system.ConnectionFilter{All: true}); err == nil {
			seen[space] = true
			list = append(list, there...)
		}
	}
	return list, nil
}
