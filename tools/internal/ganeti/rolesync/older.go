package rolesync

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// Ganeti lets a candidate that has missed changes become its master. Its serial number does not tell
// such a configuration from that of a former master, so it counts only when root accepts it.

// AcceptCommand is the command with which root accepts an older configuration.
const AcceptCommand = "rolekey ganeti sync --accept-older"

const (
	acceptLevel = 9 // state.LevelOlderGaneti
	maxPolled   = 32
)

// IsOlder reports whether a configuration is ignored for its serial number alone.
func IsOlder(cfg ganeti.Config, record wire.Ganeti) bool {
	isLower := cfg.Serial < record.Serial
	record.Serial = cfg.Serial
	return isLower && CheckConfig(cfg, record) == ""
}

// CanAcceptOlder reports whether the cluster has the feature level for AcceptCommand.
func (v View) CanAcceptOlder() bool { return v.FeatureLevel >= acceptLevel }

// PlanOlder returns what follows if root accepts an older configuration.
func PlanOlder(cfg ganeti.Config, v View) Plan {
	var nodes []wire.GanetiNode
	for _, m := range v.Members {
		n := v.FindRecord(m.Name)
		n.Held = !m.Candidate
		nodes = append(nodes, n)
	}
	v.Record.Serial = cfg.Serial
	v.Record.Nodes = nodes
	return MakePlan(cfg, v)
}

// Poll says whom the nodes that a configuration has online take for Ganeti's master.
type Poll struct {
	Asked  int
	Agreed int            // with the configuration
	Others []cluster.Name // the remaining answers
}

// IsConfirmed reports whether most nodes agree with the configuration.
func (p Poll) IsConfirmed() bool { return 2*p.Agreed > p.Asked }

// IsOutvoted reports whether most nodes that have answered name another master.
func (p Poll) IsOutvoted() bool { return len(p.Others) > p.Agreed }

// PollNodes asks the nodes until most have agreed, so that a dead node delays nothing.
func PollNodes(ctx context.Context, cfg ganeti.Config, machines map[cluster.Name]ganeti.Machine) Poll {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	online := slices.DeleteFunc(slices.Clone(cfg.Nodes), func(n ganeti.Node) bool { return n.Offline })
	var agreed atomic.Int64
	answers := task.Map(online, maxPolled, func(n ganeti.Node) cluster.Name {
		facts, err := machines[n.Name].Inspect(ctx)
		if err != nil {
			return ""
		}
		if facts.Master == cfg.Master && 2*int(agreed.Add(1)) > len(online) {
			cancel()
		}
		return facts.Master
	})
	others := slices.DeleteFunc(answers, func(n cluster.Name) bool { return n == "" || n == cfg.Master })
	return Poll{Asked: len(online), Agreed: int(agreed.Load()), Others: others}
}

// DescribeOutvoted says why the configuration of a former master is ignored.
func (p Poll) DescribeOutvoted(cfg ganeti.Config) string {
	var names []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(p.Others))) {
		names = append(names, string(name))
	}
	return fmt.Sprintf("most nodes do not take %s for Ganeti's master, but %s", cfg.Master, ganeti.JoinFirst(names))
}

// planAcceptance returns a run that can store an older configuration, or nil if there is none or the
// feature level is too low. It reads the configuration after the record, because one that a hook has
// overtaken would look older, too.
func (p Pass) planAcceptance(ctx context.Context, root Cluster) (_ *run, err error) {
	r := &run{cluster: root}
	if err := r.observeCluster(ctx); err != nil {
		return nil, err
	}
	if r.cfg, err = p.Machine.ReadConfig(ctx); err != nil || !IsOlder(r.cfg, r.view.Record) || !r.view.CanAcceptOlder() {
		return nil, err
	}
	if poll := p.Machine.PollNodes(ctx, r.cfg); !poll.IsConfirmed() {
		return nil, cluster.Errorf(cluster.CodeConflict, "the older configuration is not accepted: "+
			"only %d of %d nodes confirm that %s is Ganeti's master", poll.Agreed, poll.Asked, r.cfg.Master).
			WithHint("on Ganeti's present master, set dead nodes offline, run /usr/sbin/gnt-cluster redist-conf, and repeat the command")
	}
	r.plan = PlanOlder(r.cfg, r.view)
	return r, nil
}

// storeOlder stores the roles of an older configuration with root's rights. The run is nil if nothing was stored.
func (p Pass) storeOlder(ctx context.Context, cfg ganeti.Config) (*run, error) {
	root, hangUp := p.Machine.Dial(cfg, AsRoot)
	defer hangUp()
	r, err := p.planAcceptance(ctx, root)
	if r == nil {
		return nil, err
	}
	roles := ListRoles(r.cfg)
	roles.Replaces = r.view.Record.Serial
	if err := r.storeRoles(ctx, roles); err != nil || r.Ignored != "" {
		return nil, err
	}
	r.AcceptedOlder = true
	return r, nil
}

// acceptOlder leaves the demotions to sync's rights, so that they hold no node.
func (p Pass) acceptOlder(ctx context.Context, cfg ganeti.Config, opts Options) (ganeti.Config, Result, error) {
	r, err := p.storeOlder(ctx, cfg)
	if IsLoginFailure(err) {
		err = cluster.Errorf(cluster.CodeForbidden, "%s", Describe(err)).
			WithHint("run the command on Rolekey's master; to make another candidate the master, run there: rolekey cluster master-failover")
	}
	if err != nil {
		return ganeti.Config{}, Result{}, err
	}
	if r == nil {
		result, err := p.copyRoles(ctx, cfg, opts)
		return cfg, result, err
	}
	c, hangUp := p.Machine.Dial(r.cfg, AsSync)
	defer hangUp()
	r.cluster = c
	result, err := r.finishRun(ctx, opts)
	return r.cfg, result, err
}
