package rolesync

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
)

// maxReferrals is the maximum number of nodes that FetchConfig asks in its search for Ganeti's master.
// Each node may point to yet another node as the master.
const maxReferrals = 3

// FetchConfig reads Ganeti's configuration from Ganeti's master. It works on any node that can log in
// to that master. self is this node's name, and master is the node that this machine believes to be the
// master.
func FetchConfig(ctx context.Context, local ganeti.Machine, self, master cluster.Name, opts host.SSHOptions) (ganeti.Config, error) {
	own, err := local.ReadConfig(ctx)
	if err != nil && self != master {
		// Only Ganeti's candidates have the configuration file. Get the cluster's name, which ssh
		// needs, by inspecting the machine instead.
		var facts ganeti.Facts
		facts, err = local.Inspect(ctx)
		own = ganeti.Config{Name: facts.ClusterName}
	}
	if err != nil {
		return own, err
	}

	return followMaster(master, func(name cluster.Name) (ganeti.Config, error) {
		if name == self && own.UUID != "" {
			return own, nil
		}

		node, err := locateNode(ctx, client.New(opts.Layout), own, name)
		if err != nil {
			return own, err
		}
		return host.NewRemote(own.Name, node, opts).ReadConfig(ctx)
	})
}

// followMaster reads Ganeti's configuration from the named node. If that configuration lists a
// different node as the master, followMaster continues with that node. It returns the configuration of
// the first node that lists itself as the master.
func followMaster(name cluster.Name, read func(cluster.Name) (ganeti.Config, error)) (ganeti.Config, error) {
	for range maxReferrals {
		cfg, err := read(name)
		if err != nil {
			return cfg, fmt.Errorf("read the configuration of Ganeti's master %s: %w", name, err)
		}
		if cfg.Master == name {
			return cfg, nil
		}
		name = cfg.Master
	}
	return ganeti.Config{}, fmt.Errorf("the nodes of Ganeti disagree about their master; the last one names %s", name)
}
