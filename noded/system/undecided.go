package system

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
)

// LoginFilter selects the SSH logins that UndecidedLogins considers.
type LoginFilter struct {
	From  []netip.Prefix
	Local []netip.Addr // this node's addresses if other nodes share the machine, else empty
	Port  uint16       // port at which other nodes reach sshd
}

func (f LoginFilter) has(c Connection) bool {
	return !c.Listens && (len(f.Local) == 0 || slices.Contains(f.Local, c.Local.Addr())) &&
		slices.ContainsFunc(f.From, func(p netip.Prefix) bool { return p.Contains(c.Remote.Addr()) })
}

// UndecidedLogins returns identifiers for the logins that sshd has neither accepted nor refused. A
// login's identifier does not change between calls. A login whose state is unclear is included.
//
// A connection that no sshd process serves yet is included if it came to a port on which sshd listens,
// or to f.Port. Logins in other network namespaces of this machine are included whatever their source
// address.
func (d ProcDir) UndecidedLogins(f LoginFilter) (map[string]bool, error) {
	open, err := d.Connections(ConnectionFilter{All: true})
	if err != nil {
		return nil, err
	}
	if len(f.Local) > 0 && !slices.ContainsFunc(open, f.has) {
		return nil, nil
	}

	list, err := d.List("")
	if err != nil {
		return nil, err
	}

	s := d.scanSSHD(list, open)
	found := map[string]bool{}
	for _, c := range open {
		authenticated, served := s.authenticated[c.Link()]
		if f.has(c) && !authenticated && (served || s.ports[c.Local.Port()] || c.Local.Port() == f.Port) {
			found[fmt.Sprint(c.Local, " ", c.Remote)] = true
		}
	}

	for _, p := range s.elsewhere {
		if len(f.Local) == 0 && d.SharesRoot(p) {
			found[p.Name()] = true
		}
	}

	return found, nil
}

// sshdSnapshot lists the connections and ports that sshd's processes serve at one moment.
type sshdSnapshot struct {
	authenticated map[string]bool // for each socket that sshd serves, whether the client is authenticated
	ports         map[uint16]bool // ports on which sshd listens
	elsewhere     []Process       // processes of unauthenticated logins in other network namespaces
}

func (d ProcDir) scanSSHD(list []Process, open []Connection) sshdSnapshot {
	s := sshdSnapshot{authenticated: map[string]bool{}, ports: map[uint16]bool{}}
	sockets := map[string]Connection{}
	for _, c := range open {
		sockets[c.Link()] = c
	}

	own := map[int]bool{}
	for _, p := range list {
		own[p.PID] = d.IsOwnSSHD(p)
	}
	list = slices.DeleteFunc(list, func(p Process) bool {
		// Also keep the children of this machine's sshd, which may have changed their user and root
		// directory.
		isChild := p.BelongsToSSHD() && own[p.Parent]
		return !own[p.PID] && !isChild
	})

	for _, p := range list {
		serves := p.ServesConnection()
		// Treat a process as authenticated if it serves SSH channels, or if its child does. The parent
		// (sshd's monitor) is included because the child's sockets may be unreadable.
		authenticated := p.ServesChannels() || slices.ContainsFunc(list, func(c Process) bool { return c.Parent == p.PID && c.ServesChannels() })
		known := slices.ContainsFunc(list, func(m Process) bool { return m.PID == p.Parent && m.ServesConnection() })

		for _, link := range d.Sockets(p.PID) {
			c, ok := sockets[link]
			known = known || ok
			if serves {
				s.authenticated[link] = s.authenticated[link] || authenticated
			} else if c.Listens {
				s.ports[c.Local.Port()] = true
			}
		}

		if serves && !known && !authenticated {
			s.elsewhere = append(s.elsewhere, p)
		}
	}

	return s
}

// SharesRoot reports whether an sshd process belongs to this machine rather than to a container,
// judging by its root directory. It also checks the parent, because sshd's pre-authentication child
// runs in a chroot and its parent does not.
func (d ProcDir) SharesRoot(p Process) bool {
	root, err := os.Stat("/")
	if err != nil {
		return true
	}
	for _, pid := range []int{p.PID, p.Parent} {
		theirs, err := os.Stat(d.File(pid, "root"))
		if err == nil && os.SameFile(root, theirs) {
			return true
		}
	}
	return false
}
