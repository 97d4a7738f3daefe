package rolesync

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/host"
)

// Node is this machine. It implements Machine.
type Node struct {
	*host.Local
	Self, Master cluster.Name // as Ganeti names this node and its master
	Options      host.SSHOptions
}

// OpenNode returns this machine. The error wraps host.ErrNoGaneti if it is no node of Ganeti.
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
	here := apiclient.New(n.Options.Layout)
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
	_, err := apiclient.New(n.Options.Layout).FailOver(ctx, "")
	return err
}

// CopiesRoles reports whether it is this node's task to copy the roles. That is Ganeti's master. If
// that is no candidate of Rolekey and has no key with which it could log in, it is Rolekey's master, too.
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
	own, _ := n.Local.ReadConfig(ctx) // without it, the record decides
	return mayBeMaster(n.Master, v, own)
}

// mayBeMaster reports whether the node that ssconf names may be asked for the roles. The ssconf of a node
// that was away can name a former master, which has been demoted and could answer with any serial number.
func mayBeMaster(name cluster.Name, v View, own ganeti.Config) bool {
	return v.FindRecord(name).Role == cluster.GanetiCandidate || (own.Master == name && CheckConfig(own, v.Record) == "")
}

// Observe asks this node's masterd, and the master if that cannot answer.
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
	cfg, _ := n.Local.ReadConfig(ctx) // without it, only a master on this node is reached
	c := Dial(cfg, n.Options, AsRoot)
	defer c.Close()
	return c.Observe(ctx)
}
