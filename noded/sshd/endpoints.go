package sshd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"rolekey/noded/system"
)

// Endpoint is an address or socket at which an sshd of this machine accepts connections.
type Endpoint struct {
	Name string // human-readable description

	// noded connects to the endpoint at either the TCP address Address or the unix socket Path. If
	// neither is set, noded cannot reach it.
	Address netip.AddrPort
	Path    string

	// Persistent is true if one long-running sshd process accepts all connections, so that it can block
	// a client after failed logins. It is false if systemd starts an sshd for each connection.
	Persistent bool

	command      string // sshd's command line
	isIdle       bool   // systemd holds this socket for the standard sshd service, which is not running
	isIncomplete bool   // the command line lacks an option's value, which systemd takes from a variable
}

// listing caches the result of ListEndpoints in a context that ShareEndpoints has returned.
type listing struct {
	once      sync.Once
	endpoints []Endpoint
	err       error
}

type listingKey struct{ *Server }

// ShareEndpoints returns a context in which ListEndpoints scans the machine's processes only once and
// then reuses the result. Use one such context for a whole report, so that all its parts describe the
// same sshd processes.
func (s *Server) ShareEndpoints(ctx context.Context) context.Context {
	return context.WithValue(ctx, listingKey{s}, new(listing))
}

// ListEndpoints returns the endpoints of all running sshd processes, and the sockets for which systemd
// starts an sshd on demand. It ignores sshd processes of users other than root. If it returns an error,
// the list may be incomplete.
func (s *Server) ListEndpoints(ctx context.Context, set *Settings) ([]Endpoint, error) {
	l, ok := ctx.Value(listingKey{s}).(*listing)
	if !ok {
		return s.findEndpoints(ctx, set)
	}
	l.once.Do(func() { l.endpoints, l.err = s.findEndpoints(ctx, set) })
	return slices.Clone(l.endpoints), l.err
}

func (s *Server) findEndpoints(ctx context.Context, set *Settings) ([]Endpoint, error) {
	if s.cfg.Paths.Root != "" {
		// In a development cluster, other nodes share the machine, so consider only the sshd in this
		// node's pid file.
		if pid, ok := listener(set.PidFile()); ok {
			return describeProcess(pid, ""), nil
		}
		return nil, nil
	}

	running, err := listOwnListeners(ctx)
	var list []Endpoint
	for _, p := range running {
		found := describeProcess(p.PID, p.Title)
		if hidesSockets := len(found) == 0 && strings.Contains(system.Proc.Title(p.PID), "[listener]"); hidesSockets {
			found = []Endpoint{{Name: fmt.Sprintf("an unknown address (process %d)", p.PID), Persistent: true, command: p.Title}}
		}
		list = append(list, found...)
	}

	if s.host == nil {
		return list, err
	}

	sockets, socketErr := s.host.ListSSHSockets(ctx)
	for _, unit := range sockets {
		for _, address := range unit.Addresses {
			// Skip a socket that a running sshd already serves: the process shows its options more
			// reliably than the systemd unit does.
			if e := describeSocket(unit, address); !slices.ContainsFunc(list, func(o Endpoint) bool { return o.Name == e.Name }) {
				list = append(list, e)
			}
		}
	}

	return list, errors.Join(err, socketErr)
}

// listOwnListeners returns the processes of this machine's sshd that accept connections.
func listOwnListeners(ctx context.Context) ([]system.Process, error) {
	all, err := system.Processes.ListInvolved(system.FindLook(ctx))
	all = slices.DeleteFunc(all, func(p system.Process) bool { return p.ServesConnection() || !system.Proc.IsOwnSSHD(p) })
	return slices.DeleteFunc(slices.Clone(all), func(p system.Process) bool {
		// Drop the children that a listening sshd has forked to serve one connection.
		return slices.ContainsFunc(all, func(parent system.Process) bool { return parent.PID == p.Parent })
	}), err
}

func describeProcess(pid int, command string) (list []Endpoint) {
	elsewhere := system.Proc.IsInOtherNetwork(pid)
	for _, l := range system.Proc.ListListenersOf(pid) {
		e := Endpoint{Name: l.Local.String(), Address: l.Local, Persistent: true, command: command}
		if elsewhere {
			e.Name = fmt.Sprintf("%s in the network namespace of process %d", e.Name, pid)
			e.Address = netip.AddrPort{}
		}
		list = append(list, e)
	}
	return list
}

func describeSocket(unit system.SSHSocket, address string) Endpoint {
	e := Endpoint{Name: address, Persistent: !unit.Accepts, command: unit.Command}
	e.isIdle = unit.IsStandard() && !unit.Accepts
	e.isIncomplete = unit.LacksValue
	e.Address, _ = netip.ParseAddrPort(address)
	if strings.HasPrefix(address, "/") {
		e.Path = address
	}
	return e
}

// IsTwinOf reports whether a test login at the endpoint o makes a test at e unnecessary. Both endpoints
// must have the same sshd command line, and one of these cases must apply:
//   - e is IPv6 and o is IPv4, on the same port.
//   - e is a vsock and o is a unix socket. On both types, sshd sees no client address.
func (e Endpoint) IsTwinOf(o Endpoint) bool {
	samePort := e.Address.Addr().Is6() && o.Address.Addr().Is4() && e.Address.Port() == o.Address.Port()
	bothLocal := strings.HasPrefix(e.Name, "vsock:") && o.Path != ""
	return e.command == o.command && (samePort || bothLocal)
}
