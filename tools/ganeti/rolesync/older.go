package rolesync

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// This file handles a Ganeti configuration that is older than the one that Rolekey has recorded. That can
// be legitimate, since Ganeti lets a candidate that has missed changes become its master. But it may lack
// a demotion, so sync follows it fully only after the administrator has accepted it. regression.go
// handles the time until then.

// AcceptCommand is the command with which the administrator accepts a Ganeti configuration that is
// older than the one that Rolekey last copied.
const AcceptCommand = "rolekey ganeti sync --accept-older"

const maxPolled = 32

// IsOlder reports whether CheckConfig rejects cfg only because it is older than the configuration that
// Rolekey has recorded. It is false once the regression itself is recorded.
func IsOlder(cfg ganeti.Config, record wire.Ganeti) bool {
	return CheckConfig(cfg, record) != "" && CheckConfig(cfg, acceptConfig(cfg, record)) == ""
}

// acceptConfig returns a copy of record by which cfg is not older.
func acceptConfig(cfg ganeti.Config, record wire.Ganeti) wire.Ganeti {
	record.Serial = cfg.Serial
	record.Older = false
	return forgetVersions(record)
}

// PlanOlder returns the plan that applies if the administrator accepts cfg although it is older
// than the recorded configuration. The plan promotes no node.
func PlanOlder(cfg ganeti.Config, v View) Plan {
	var nodes []wire.GanetiNode
	for _, m := range v.Members {
		n := v.FindRecord(m.Name)
		n.Held = !m.Candidate
		nodes = append(nodes, n)
	}
	v.Record.Nodes = nodes
	v.Record = acceptConfig(cfg, v.Record)
	return MakePlan(cfg, v)
}

// Poll is the result of asking Ganeti's online nodes which node they consider to be Ganeti's master.
type Poll struct {
	Asked  int
	Agreed int            // number of nodes that reported the same master as Ganeti's configuration
	Others []cluster.Name // the master reported by each node that disagreed
}

// IsConfirmed reports whether more than half of the polled nodes reported the same master as Ganeti's
// configuration.
func (p Poll) IsConfirmed() bool { return 2*p.Agreed > p.Asked }

// IsOutvoted reports whether most of the nodes that answered reported a different master than Ganeti's
// configuration.
func (p Poll) IsOutvoted() bool { return len(p.Others) > p.Agreed }

// PollNodes asks the online nodes of cfg which node is Ganeti's master. It stops as soon as a majority
// agrees with cfg.Master, so that it need not wait for a dead node.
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

// DescribeOutvoted returns the message that explains why cfg is ignored when p.IsOutvoted is true: most
// nodes report a different Ganeti master.
func (p Poll) DescribeOutvoted(cfg ganeti.Config) string {
	var names []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(p.Others))) {
		names = append(names, string(name))
	}
	return fmt.Sprintf("most nodes do not take %s for Ganeti's master, but %s", cfg.Master, ganeti.JoinFirst(names))
}

// observeInOrder starts a run by reading Rolekey's record first and Ganeti's configuration second. In the
// opposite order, a hook could store newer roles in between, and the configuration would wrongly appear
// to be older.
func (p Pass) observeInOrder(ctx context.Context, c Cluster) (_ *run, err error) {
	r := &run{cluster: c}
	if err := r.observeCluster(ctx); err != nil {
		return nil, err
	}
	r.cfg, err = p.Machine.ReadConfig(ctx)
	return r, err
}

// planAcceptance prepares a run for --accept-older. It returns nil if there is no older configuration to
// accept.
func (p Pass) planAcceptance(ctx context.Context, root Cluster) (*run, error) {
	r, err := p.observeInOrder(ctx, root)
	if err != nil {
		return nil, err
	}

	isRecorded := r.view.Record.Older && CheckConfig(r.cfg, r.view.Record) == ""
	needsAcceptance := isRecorded || IsOlder(r.cfg, r.view.Record)
	if !needsAcceptance {
		return nil, nil
	}

	if poll := p.Machine.PollNodes(ctx, r.cfg); !poll.IsConfirmed() {
		return nil, cluster.Errorf(cluster.CodeConflict, "the older configuration is not accepted: "+
			"only %d of %d nodes confirm that %s is Ganeti's master", poll.Agreed, poll.Asked, r.cfg.Master).
			WithHint("on Ganeti's present master, set dead nodes offline, run /usr/sbin/gnt-cluster redist-conf, and repeat the command")
	}

	r.plan = PlanOlder(r.cfg, r.view)
	return r, nil
}

// storeOlder stores Ganeti's roles on Rolekey's master even though Rolekey has seen a newer Ganeti
// configuration. It uses root's rights for that. It returns the state of the sync, with which the
// caller can apply the roles. The result is nil if nothing was stored.
func (p Pass) storeOlder(ctx context.Context, cfg ganeti.Config) (*run, error) {
	root, hangUp := p.Machine.Dial(cfg, AsRoot)
	defer hangUp()

	r, err := p.planAcceptance(ctx, root)
	if r == nil {
		return nil, err
	}

	replaces := r.view.Record.Serial
	r.view.Record = acceptConfig(r.cfg, r.view.Record)
	roles := r.listRoles()
	roles.Replaces = replaces
	if err := r.storeRoles(ctx, roles); err != nil || r.Ignored != "" {
		return nil, err
	}

	r.AcceptedOlder = true
	return r, nil
}

// acceptOlder implements --accept-older. It stores the older roles with root's rights, and then
// reconnects with sync's limited rights for the demotions. A demotion with root's rights would count as
// the administrator's own decision, and later syncs would not promote the node again.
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
