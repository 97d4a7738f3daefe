package sshd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

// Endpoint is a place at which an sshd of this machine takes connections.
type Endpoint struct {
	Name string // for people
	// Either Address or Path says how this program reaches it. Without both it cannot.
	Address netip.AddrPort
	Path    string
	// Persistent says that one sshd sees all connections, so that it can block a client.
	Persistent bool

	command      string // sshd's command line
	isIdle       bool   // it is the socket of the machine's standard listener, which does not run
	isIncomplete bool   // command lacks a value
}

// listing is the result of the first ListEndpoints with a context of ShareEndpoints.
type listing struct {
	once      sync.Once
	endpoints []Endpoint
	err       error
}

type listingKey struct{ *Server }

// ShareEndpoints returns a context for one report. With it ListEndpoints looks at the machine's processes
// only once, so that all parts of the report are about the same sshd.
func (s *Server) ShareEndpoints(ctx context.Context) context.Context {
	return context.WithValue(ctx, listingKey{s}, new(listing))
}

// ListEndpoints returns those of all running sshd, and those for which systemd starts one. Only
// root's count. With an error some may be missing.
func (s *Server) ListEndpoints(ctx context.Context, set *Settings) ([]Endpoint, error) {
	l, ok := ctx.Value(listingKey{s}).(*listing)
	if !ok {
		return s.findEndpoints(ctx, set)
	}
	l.once.Do(func() { l.endpoints, l.err = s.findEndpoints(ctx, set) })
	return slices.Clone(l.endpoints), l.err
}

func (s *Server) findEndpoints(ctx context.Context, set *Settings) ([]Endpoint, error) {
	if s.cfg.Paths.Root != "" { // other nodes share the machine
		if pid, ok := listener(set.PidFile()); ok {
			return describeProcess(pid, ""), nil
		}
		return nil, nil
	}

	running, err := listOwnListeners(ctx)
	var list []Endpoint
	for _, p := range running {
		found := describeProcess(p.PID, p.Title)
		if hidesSockets := len(found) == 0 && strings.Contains(processes.System.Title(p.PID), "[listener]"); hidesSockets {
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
			// A running sshd may have got this socket, and knows its options better than the unit does.
			if e := describeSocket(unit, address); !slices.ContainsFunc(list, func(o Endpoint) bool { return o.Name == e.Name }) {
				list = append(list, e)
			}
		}
	}

	return list, errors.Join(err, socketErr)
}

// listOwnListeners returns the processes of this machine's sshd that accept connections.
func listOwnListeners(ctx context.Context) ([]processes.Process, error) {
	all, err := proctable.System.ListInvolved(proctable.FindLook(ctx))
	all = slices.DeleteFunc(all, func(p processes.Process) bool { return p.ServesConnection() || !processes.System.IsOwnSSHD(p) })
	return slices.DeleteFunc(slices.Clone(all), func(p processes.Process) bool { // a copy for one connection
		return slices.ContainsFunc(all, func(parent processes.Process) bool { return parent.PID == p.Parent })
	}), err
}

func describeProcess(pid int, command string) (list []Endpoint) {
	elsewhere := processes.System.IsInOtherNetwork(pid)
	for _, l := range processes.System.ListListenersOf(pid) {
		e := Endpoint{Name: l.Local.String(), Address: l.Local, Persistent: true, command: command}
		if elsewhere {
			e.Name = fmt.Sprintf("%s in the network namespace of process %d", e.Name, pid)
			e.Address = netip.AddrPort{}
		}
		list = append(list, e)
	}
	return list
}

func describeSocket(unit systemd.SSHSocket, address string) Endpoint {
	e := Endpoint{Name: address, Persistent: !unit.Accepts, command: unit.Command}
	e.isIdle = unit.IsStandard() && !unit.Accepts
	e.isIncomplete = unit.LacksValue
	e.Address, _ = netip.ParseAddrPort(address)
	if strings.HasPrefix(address, "/") {
		e.Path = address
	}
	return e
}

// IsTwinOf reports whether o answers for e: they have the same sshd, and e is for IPv6 and o for IPv4
// at the same port, or e is for vsock and o a unix socket. sshd knows no client's address at these two.
func (e Endpoint) IsTwinOf(o Endpoint) bool {
	samePort := e.Address.Addr().Is6() && o.Address.Addr().Is4() && e.Address.Port() == o.Address.Port()
	bothLocal := strings.HasPrefix(e.Name, "vsock:") && o.Path != ""
	return e.command == o.command && (samePort || bothLocal)
}
