package rolesync

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
)

// Node implements Machine for the local machine.
type Node struct {
	*host.Local
	Self, Master cluster.Name // Ganeti's names for this node and for Ganeti's master
	Options      host.SSHOptions
}

// OpenNode returns the Node for the local machine. The error wraps host.ErrNoGaneti if the machine is
// not a Ganeti node.
func OpenNode(layout paths.Layout) (n Node, err error) {
	n = Node{Local: host.NewLocal(layout), Options: host.SSHOptions{Layout: layout}}
	n.Self, n.Master, err = n.ReadNames()
	return n, err
}

// ReadConfig implements Machine.
func (n Node) ReadConfig(ctx context.Context) (ganeti.Config, error) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	return FetchConfig(ctx, n.Local, n.Self, n.Master, n.Options)
}

// ObserveHere implements Machine.
func (n Node) ObserveHere(ctx context.Context) (View, bool, error) {
	here := client.New(n.Options.Layout)
	defer here.Disconnect()
	return ObserveHere(ctx, here)
}

// Dial implements Machine.
func (n Node) Dial(cfg ganeti.Config, as Caller) (Cluster, func()) {
	c := Dial(cfg, n.Options, as)
	return c, c.Close
}

// PollNodes implements Machine.
func (n Node) PollNodes(ctx context.Context, cfg ganeti.Config) Poll {
	return PollNodes(ctx, cfg, host.Connect(cfg, n.Local, n.Self, n.Options))
}

// TakeOver implements Machine.
func (n Node) TakeOver(ctx context.Context) error {
	_, err := client.New(n.Options.Layout).FailOver(ctx, "")
	return err
}

// CopiesRoles reports whether this node is responsible for copying Ganeti's roles to Rolekey. Ganeti's
// master always is. Rolekey's master is responsible as well if Rolekey manages the SSH keys and
// Ganeti's master is not a Rolekey candidate, because Ganeti's master then has no key for logging in to
// other nodes.
func (n Node) CopiesRoles(ctx context.Context) bool {
	if n.Self == n.Master {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	v, confirmed, err := n.ObserveHere(ctx)
	if err != nil || !confirmed || v.Master != n.Self || v.Record.Mode != cluster.GanetiFull || v.FindMember(n.Master).Candidate {
		return false
	}
	// If Ganeti's local configuration is unreadable, mayBeMaster relies on v.Record alone.
	own, _ := n.Local.ReadConfig(ctx)
	return mayBeMaster(n.Master, v, own)
}

// mayBeMaster reports whether the named node can be trusted to supply Ganeti's roles. The name is that
// of Ganeti's master according to the local ssconf files. After a downtime, these files can still list
// a previous master that has since been demoted. That node could return a configuration with any serial
// number.
//
// The node is trusted if Rolekey has recorded it as a Ganeti candidate. It is also trusted if the local
// copy of Ganeti's configuration, the parameter own, is up to date and lists the node as the
// master.
func mayBeMaster(name cluster.Name, v View, own ganeti.Config) bool {
	return v.FindRecord(name).Role == cluster.GanetiCandidate || (own.Master == name && CheckConfig(own, v.Record) == "")
}

// Observe reads Rolekey's state from this node's masterd or, if that request fails, from the master. A
// state that no majority confirms is an error.
func (n Node) Observe(ctx context.Context) (v View, err error) {
	err = callWithin(ctx, callLimit, func(ctx context.Context) error {
		var confirmed bool
		if v, confirmed, err = n.ObserveHere(ctx); err == nil && !confirmed {
			return errNoMajority
		} else if err == nil {
			return nil
		}
		v, err = n.observeMaster(ctx)
		return err
	})
	return v, err
}

func (n Node) observeMaster(ctx context.Context) (View, error) {
	// Ignore the error: without Ganeti's configuration, Dial can still reach Rolekey's master if that
	// is this node.
	cfg, _ := n.Local.ReadConfig(ctx)
	c := Dial(cfg, n.Options, AsRoot)
	defer c.Close()
	return c.Observe(ctx)
}
