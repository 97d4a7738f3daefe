package processes

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
)

// LoginFilter says which SSH logins matter.
type LoginFilter struct {
	From  []netip.Prefix
	Local []netip.Addr // this node's addresses if other nodes share the machine, else empty
	Port  uint16       // where other nodes reach sshd
}

func (f LoginFilter) has(c Connection) bool {
	return !c.Listens && (len(f.Local) == 0 || slices.Contains(f.Local, c.Local.Addr())) &&
		slices.ContainsFunc(f.From, func(p netip.Prefix) bool { return p.Contains(c.Remote.Addr()) })
}

// UndecidedLogins returns the logins that sshd has neither accepted nor refused. Their names
// stay the same as long as they last. In doubt a login is undecided.
//
// A connection that no sshd serves yet counts if it came to a port where sshd listens, or
// where other nodes reach it. Logins on other networks of this machine count from any address.
func (d Dir) UndecidedLogins(f LoginFilter) (map[string]bool, error) {
	open, err := d.Connections(Filter{All: true})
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

	s := d.surveySSHD(list, open)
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

// sshdSurvey is what the processes of sshd do.
type sshdSurvey struct {
	authenticated map[string]bool // by the name of each socket that they serve
	ports         map[uint16]bool // where they listen
	elsewhere     []Process       // serve undecided logins on other networks
}

func (d Dir) surveySSHD(list []Process, open []Connection) sshdSurvey {
	s := sshdSurvey{authenticated: map[string]bool{}, ports: map[uint16]bool{}}
	sockets := map[string]Connection{}
	for _, c := range open {
		sockets[c.Link()] = c
	}

	own := map[int]bool{}
	for _, p := range list {
		own[p.PID] = d.IsOwnSSHD(p)
	}
	list = slices.DeleteFunc(list, func(p Process) bool {
		isChild := p.BelongsToSSHD() && own[p.Parent] // it may have another user and root folder
		return !own[p.PID] && !isChild
	})

	for _, p := range list {
		serves := p.ServesConnection()
		// The sockets of a child may be hidden, so its monitor stands for it.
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

// SharesRoot reports whether a process of sshd belongs to this machine and not to a
// container. Before the login sshd changes its root folder, but its parent does not.
func (d Dir) SharesRoot(p Process) bool {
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
