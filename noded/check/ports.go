package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"rolekey/internal/input/strictoml"
	"rolekey/internal/monitor"
	"rolekey/rpc"
)

// port is a TCP or UDP port.
type port struct {
	network string
	number  uint16
}

func (p port) String() string { return fmt.Sprintf("%d/%s", p.number, p.network) }

// metricsKey is the key that sets the metrics address in both noded.toml and masterd.toml.
const metricsKey = "metrics_address"

// endpoint is a port that a daemon listens on.
type endpoint struct {
	port
	daemon    string       // "noded" or "masterd"
	key       string       // setting for this port: a key in noded.toml's [ports], or metricsKey
	addresses []netip.Addr // addresses to listen on; empty means all
}

func (e endpoint) String() string {
	use := map[string]string{"gossip": "gossip", "rapi": "the remote API", metricsKey: "the metrics of " + e.daemon}[e.key]
	if use == "" {
		use = e.daemon
	}
	return fmt.Sprintf("port %s, for %s,", e.port, use)
}

// conflict is an endpoint that its daemon cannot or must not use.
type conflict struct {
	endpoint
	text   string
	holder holder // process that occupies the port; zero if there is none or it is unknown
	ganeti bool   // the port is one of Ganeti's
	latent bool   // the conflict is harmless until Ganeti's daemon starts
}

// checkPorts checks that the ports of both daemons are free, or in use by these daemons.
func checkPorts(ctx context.Context, m *Machine, r *result) {
	all, err := m.listEndpoints()
	if err != nil {
		r.addUnchecked("the addresses of masterd are not known: %v", err)
	}

	table, err := readSocketTable(ctx, m.Paths)
	if err != nil {
		r.addUnchecked("%v", err)
		return
	}

	var conflicts []conflict
	for _, e := range all {
		c, err := m.findConflict(e, table)
		switch {
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			r.addFinding(m.ratePort(e), fmt.Sprintf("%s cannot be opened: %v", e, err), m.adviseOnAddress(e))
		case err != nil:
			conflicts = append(conflicts, conflict{endpoint: e, text: fmt.Sprintf("%s cannot be opened: %v", e, err)})
		case c != nil:
			conflicts = append(conflicts, *c)
		}
	}

	moves := planMoves(conflicts, all, table)
	for _, c := range conflicts {
		severity := m.ratePort(c.endpoint)
		if c.latent && severity != rpc.CheckFatal {
			severity = rpc.CheckWarning
		}
		r.addFinding(severity, c.text, m.adviseOnPort(c, moves))
	}
}

// ratePort returns the severity of a failure to listen on e. The failure is an ordinary error for a
// metrics port, or if the machine is already a node. Otherwise it is fatal.
func (m *Machine) ratePort(e endpoint) rpc.CheckSeverity {
	if m.isMember() || e.key == metricsKey {
		return rpc.CheckError
	}
	return rpc.CheckFatal
}

// findConflict returns the conflict that keeps e's daemon from using its port, or nil if there is none.
// On a cluster member it does not test-bind a free port, because a daemon might be opening that port at
// the same moment.
func (m *Machine) findConflict(e endpoint, table *socketTable) (*conflict, error) {
	c := &conflict{endpoint: e}
	user, reserved := ganetiPorts[e.port]
	c.ganeti = reserved && HasGaneti(m.Paths)

	listeners := table.findOverlapping(e)
	// Decide whether the daemon itself may legitimately hold the port. masterd may do so even outside a
	// cluster, because it needs a moment to close its ports after the node has left.
	mayHold := m.isMember() || e.key == metricsKey || e.daemon == "masterd"
	foreign := slices.DeleteFunc(slices.Clone(listeners), func(s socket) bool { return mayHold && table.belongsTo(s, e.daemon) })
	var err error
	if len(foreign) == len(listeners) && (len(foreign) > 0 || !m.isMember()) {
		err = tryListening(e)
	}

	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		c.holder = findHolder(foreign)
		c.text = fmt.Sprintf("%s is taken by %s", e, c.holder)
	case err != nil:
		return nil, err
	case c.ganeti:
		c.text = fmt.Sprintf("%s is that of %s, and Ganeti is installed here", e, user)
		c.latent = true
	default:
		return nil, nil
	}
	return c, nil
}

// tryListening opens the endpoint as its daemon does, and closes it.
func tryListening(e endpoint) error {
	targets := []string{fmt.Sprintf(":%d", e.number)}
	if len(e.addresses) > 0 {
		targets = nil
	}
	for _, a := range e.addresses {
		targets = append(targets, netip.AddrPortFrom(a, e.number).String())
	}

	for _, at := range targets {
		if err := openAndClose(e.network, at); err != nil {
			return err
		}
	}
	return nil
}

func openAndClose(network, at string) error {
	if network == "udp" {
		c, err := net.ListenPacket(network, at)
		if err != nil {
			return err
		}
		return c.Close()
	}
	l, err := net.Listen(network, at)
	if err != nil {
		return err
	}
	return l.Close()
}

// listEndpoints returns the ports and addresses on which noded and masterd listen. If masterd's
// configuration cannot be read, it returns the error along with a list that assumes noded's addresses
// for masterd.
func (m *Machine) listEndpoints() ([]endpoint, error) {
	addresses, metrics, err := m.readMasterdConfig()
	first := m.Addresses[:min(len(m.Addresses), 1)]
	list := []endpoint{
		{port{"tcp", m.Ports.Noded}, "noded", "noded", m.Addresses},
		{port{"tcp", m.Ports.Masterd}, "masterd", "masterd", addresses},
		{port{"tcp", m.Ports.Gossip}, "noded", "gossip", first},
		{port{"udp", m.Ports.Gossip}, "noded", "gossip", first},
		{port{"tcp", m.Ports.RAPI}, "masterd", "rapi", addresses},
	}

	if m.Metrics.IsValid() {
		list = append(list, endpoint{port{"tcp", m.Metrics.Port()}, "noded", metricsKey, []netip.Addr{m.Metrics.Addr()}})
	}
	if metrics.IsValid() {
		list = append(list, endpoint{port{"tcp", metrics.Port()}, "masterd", metricsKey, []netip.Addr{metrics.Addr()}})
	}
	return list, err
}

// readMasterdConfig reads the listening addresses from masterd.toml. It ignores the other settings,
// which masterd validates itself.
func (m *Machine) readMasterdConfig() (addresses []netip.Addr, metrics netip.AddrPort, err error) {
	var f struct {
		Addresses []netip.Addr       `toml:"addresses"`
		Metrics   *string            `toml:"metrics_address"`
		Clients   strictoml.Networks `toml:"metrics_clients"`
	}

	err = strictoml.DecodeKnownKeys(m.Paths.MasterdConfig(), &f)
	switch {
	case errors.Is(err, fs.ErrNotExist) && m.Paths.Root != "":
		// Several nodes share this machine, so assume only this node's addresses instead of all.
		return m.Addresses, metrics, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return m.Addresses, metrics, err
	}

	metrics, err = monitor.ParseAddr(f.Metrics, f.Addresses, monitor.MasterdPort, f.Clients...)
	return f.Addresses, metrics, err
}
