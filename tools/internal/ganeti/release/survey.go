package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// parallelCalls stays below the 10 connections at which sshd begins to drop logins (MaxStartups),
// because during the proof each machine that is called logs in to all others.
const parallelCalls = 8

// survey is what a run knows of both clusters.
type survey struct {
	cfg      ganeti.Config
	machines map[cluster.Name]ganeti.Machine
	facts    map[cluster.Name]ganeti.Facts
	missing  map[cluster.Name]error // the nodes that have failed a call get no further one

	rolekey   Cluster // nil: this machine is no member
	record    wire.Ganeti
	recordErr error // why no majority has confirmed the record
}

func (r *run) inspectClusters(ctx context.Context) error {
	if err := r.inspectNodes(ctx); err != nil {
		return err
	}
	if r.facts[r.Self].Member != "" {
		r.rolekey = r.Dial(r.cfg)
		r.record, r.recordErr = r.rolekey.ReadRecord(ctx)
	}
	if !r.needsKeys() { // then a machine without Rolekey has nothing to release
		r.cfg.Nodes = selectNodes(r.cfg.Nodes, func(n ganeti.Node) bool { return !errors.Is(r.missing[n.Name], ganeti.ErrNoRolekey) })
		maps.DeleteFunc(r.missing, func(name cluster.Name, _ error) bool { return !r.isGanetiNode(name) })
	}
	return cmp.Or(ctx.Err(), r.checkClusters())
}

// inspectNodes reads Ganeti's configuration and the facts of its nodes. Offline nodes are tried, too.
func (r *run) inspectNodes(ctx context.Context) (err error) {
	if r.cfg, err = r.readConfig(ctx); err != nil {
		return err
	}
	r.machines = r.Connect(r.cfg)
	r.missing = map[cluster.Name]error{}
	r.facts, err = collectAnswers(ctx, r, r.cfg.Nodes, func(n ganeti.Node, m ganeti.Machine) (ganeti.Facts, error) {
		f, err := m.Inspect(ctx)
		if err == nil && (f.Name != n.Name || f.ClusterName != r.cfg.Name) {
			err = fmt.Errorf("the machine that answers is %s of the cluster %s", f.Name, f.ClusterName)
		}
		return f, err
	})
	return err
}

func (r *run) readConfig(ctx context.Context) (ganeti.Config, error) {
	cfg, err := r.Local.ReadConfig(ctx)
	if err != nil {
		return cfg, fmt.Errorf("read Ganeti's configuration: %w", err)
	}
	if cfg.Master != r.Self {
		return cfg, NotMasterError(cfg.Master)
	}
	return cfg, nil
}

// NotMasterError is the error on a node that is not Ganeti's master.
func NotMasterError(master cluster.Name) error {
	return cluster.Errorf(cluster.CodeNotMaster, "This is not Ganeti's master, please connect to node '%s' and rerun the command", master)
}

// collectAnswers calls the machines of nodes in parallel. Another machine that fails is missing from
// then on; a failure of this one is an error.
func collectAnswers[T any](ctx context.Context, r *run, nodes []ganeti.Node,
	call func(ganeti.Node, ganeti.Machine) (T, error),
) (map[cluster.Name]T, error) {
	answers := map[cluster.Name]T{}
	for _, got := range task.Collect(nodes, parallelCalls, func(n ganeti.Node) (T, error) { return call(n, r.machines[n.Name]) }) {
		if got.Err != nil {
			r.missing[got.Item.Name] = got.Err
		} else {
			answers[got.Item.Name] = got.Value
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err := r.missing[r.Self]; err != nil {
		return nil, fmt.Errorf("%s: %w", r.Self, err)
	}
	return answers, nil
}

// changeNodes is collectAnswers for calls without a result.
func (r *run) changeNodes(ctx context.Context, nodes []ganeti.Node, change func(ganeti.Node, ganeti.Machine) error) error {
	_, err := collectAnswers(ctx, r, nodes, func(n ganeti.Node, m ganeti.Machine) (struct{}, error) { return struct{}{}, change(n, m) })
	return err
}

// listReached returns the nodes that have answered every call.
func (s *survey) listReached() []ganeti.Node {
	return selectNodes(s.cfg.Nodes, func(n ganeti.Node) bool { return s.missing[n.Name] == nil })
}

func (s *survey) listReachedCandidates() []ganeti.Node {
	return selectNodes(s.listReached(), func(n ganeti.Node) bool { return n.Candidate })
}

func selectNodes(nodes []ganeti.Node, keep func(ganeti.Node) bool) []ganeti.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n ganeti.Node) bool { return !keep(n) })
}

func (s *survey) isGanetiNode(name cluster.Name) bool {
	return slices.ContainsFunc(s.cfg.Nodes, func(n ganeti.Node) bool { return n.Name == name })
}

// listMissing names the nodes that keep the release from ending.
func (s *survey) listMissing() (open []Open) {
	for _, n := range s.cfg.Nodes {
		err := s.missing[n.Name]
		if err == nil {
			continue
		}
		o := Open{n.Name, "not released: " + err.Error(), "correct that"}
		switch {
		case errors.Is(err, ganeti.ErrNoRolekey):
			o.Remedy = "install this release of Rolekey there"
		case errors.Is(err, ganeti.ErrUnreachable):
			o.Remedy = "start the node, or give a person's key with --identity FILE; if it is gone for good: gnt-node remove " + string(n.Name)
		}
		if n.Offline {
			o.Text = "offline in Ganeti, and " + o.Text
		}
		open = append(open, o)
	}
	return open
}

func (s *survey) hasMachine(matches func(ganeti.Facts) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.facts)), matches)
}

// needsKeys reports whether a full adoption has begun. If not, no file of Ganeti's may change, and
// neither may its flag, which is also false in a cluster that was made with --no-ssh-init.
func (s *survey) needsKeys() bool {
	if s.record.Mode == cluster.GanetiFull ||
		s.hasMachine(func(f ganeti.Facts) bool { return f.Installed == cluster.GanetiFull || f.OffersOwnKey }) {
		return true
	}
	// An adoption can end between retiring the keys and installing the hooks.
	return !s.cfg.ModifySSHSetup && s.hasMachine(func(f ganeti.Facts) bool { return len(f.Retired) > 0 })
}

// isAdopted reports whether there is any trace of an adoption.
func (s *survey) isAdopted() bool {
	return s.record.Mode != "" || s.needsKeys() || s.hasMachine(func(f ganeti.Facts) bool { return f.Installed != "" || f.Record.IsStored() })
}
