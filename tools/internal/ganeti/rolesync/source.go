package rolesync

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/host"
)

// maxReferrals limits how often FetchConfig goes on to the master that another node names.
const maxReferrals = 3

// FetchConfig reads the configuration of Ganeti's master from any node that may log in there.
// master is whom this machine takes for that node.
func FetchConfig(ctx context.Context, local ganeti.Machine, self, master cluster.Name, opts host.SSHOptions) (ganeti.Config, error) {
	own, err := local.ReadConfig(ctx)
	if err != nil && self != master { // only Ganeti's candidates have the file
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
		node, err := locateNode(ctx, apiclient.New(opts.Layout), own, name)
		if err != nil {
			return own, err
		}
		return host.NewRemote(own.Name, node, opts).ReadConfig(ctx)
	})
}

// followMaster returns the first configuration that names the node which has it as the master.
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
