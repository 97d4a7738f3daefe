package rolesync

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// An older configuration may lack a demotion, and later changes in Ganeti raise its serial number without
// bringing that demotion back. So sync records the regression on Rolekey's master (wire.Ganeti.Older).
// From then on it copies only demotions, whatever the serial number, until the administrator accepts the
// configuration.

// OnlyDemotionsText says what sync does while a regression is recorded.
const OnlyDemotionsText = "Ganeti's configuration went back to an older version, so Rolekey copies only its demotions"

// findOlderNode returns a node whose entry in cfg is older than the one that Rolekey has recorded, or "".
// Such an entry shows a regression even if the serial number of cfg has caught up before any sync ran.
func findOlderNode(cfg ganeti.Config, record wire.Ganeti) cluster.Name {
	for _, stored := range record.Nodes {
		n, _ := findNode(cfg, stored.Name)
		isSameEntry := stored.Version.Serial > 0 && stored.Version.UUID == n.UUID

		// Ganeti gives a node a new UUID when it is added after a removal.
		if isSameEntry && (n.Serial < stored.Version.Serial || stored.Role == cluster.GanetiRemoved) {
			return stored.Name
		}
	}
	return ""
}

// keepMissingNodes returns cfg as sync must read it while a regression is recorded. The older
// configuration lacks the nodes that were added later. Such a node is added to the result as an offline
// node, so that it loses the candidate role but keeps its other grants.
//
// A node that has a recorded version was in the configuration after the regression. If it is missing,
// Ganeti has removed it since, and it is not added.
func keepMissingNodes(cfg ganeti.Config, record wire.Ganeti) ganeti.Config {
	if !record.Older {
		return cfg
	}

	cfg.Nodes = slices.Clone(cfg.Nodes)
	for _, stored := range record.Nodes {
		_, isListed := findNode(cfg, stored.Name)
		if !isListed && stored.Role != cluster.GanetiRemoved && stored.Version.UUID == "" {
			cfg.Nodes = append(cfg.Nodes, ganeti.Node{Name: stored.Name, Offline: true})
		}
	}
	return cfg
}

// listRoles returns the request that stores the roles of r.cfg.
func (r *run) listRoles() wire.GanetiRoles {
	roles := ListRoles(keepMissingNodes(r.cfg, r.view.Record))
	roles.Versions = map[cluster.Name]cluster.GanetiVersion{}
	for _, n := range r.cfg.Nodes {
		if n.UUID != "" {
			roles.Versions[n.Name] = cluster.GanetiVersion{UUID: n.UUID, Serial: n.Serial}
		}
	}
	return roles
}

// planRegression prepares a run that records a regression. It returns nil if Ganeti's configuration is
// not older than the one that Rolekey has recorded, or if the configuration may be that of a previous
// master.
func (p Pass) planRegression(ctx context.Context, c Cluster) (*run, error) {
	r, err := p.observeInOrder(ctx, c)
	if err != nil || !IsOlder(r.cfg, r.view.Record) {
		return nil, err
	}

	// A configuration with a sufficient serial number needs no more proof than any other.
	poll := p.Machine.PollNodes(ctx, r.cfg)
	if poll.IsOutvoted() || (r.cfg.Serial < r.view.Record.Serial && !poll.IsConfirmed()) {
		return nil, nil
	}

	r.view.Record = forgetVersions(r.view.Record)
	r.view.Record.Older = true
	r.plan = MakePlan(r.cfg, r.view)
	return r, nil
}

// forgetVersions returns a copy of record without the versions of its nodes.
func forgetVersions(record wire.Ganeti) wire.Ganeti {
	record.Nodes = slices.Clone(record.Nodes)
	for i := range record.Nodes {
		record.Nodes[i].Version = cluster.GanetiVersion{}
	}
	return record
}

// followRegression is called after a sync has ignored cfg, with that sync's result. If the cause is a
// regression, it records the regression and copies the demotions. Otherwise it returns the same result.
func (p Pass) followRegression(ctx context.Context, cfg ganeti.Config, opts Options, ignored Result) (ganeti.Config, Result, error) {
	c, hangUp := p.Machine.Dial(cfg, AsSync)
	defer hangUp()

	r, err := p.planRegression(ctx, c)
	if r == nil {
		return cfg, ignored, err
	}

	roles := r.listRoles()
	roles.Older = true
	if err := r.storeRoles(ctx, roles); err != nil {
		return cfg, ignored, err
	}

	opts.OnlyNew = false
	result, err := r.finishRun(ctx, opts)
	return r.cfg, result, err
}
