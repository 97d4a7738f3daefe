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
	"rolekey/tools/ganeti"
)

// parallelCalls is the maximum number of machines that are called at once. During the login test, each
// called machine logs in to all others, so the value must stay below the 10 connections at which sshd
// begins to drop logins (MaxStartups).
const parallelCalls = 8

// snapshot holds the information that the command has collected about the Ganeti and Rolekey clusters.
type snapshot struct {
	cfg      ganeti.Config
	machines map[cluster.Name]ganeti.Machine
	facts    map[cluster.Name]ganeti.Facts
	// missing holds the error of each node for which a call has failed. Later steps skip these nodes.
	missing map[cluster.Name]error

	rolekey   Cluster // nil if this machine is not in a Rolekey cluster
	record    wire.Ganeti
	recordErr error // non-nil if record could not be read, or no majority confirmed it
}

func (r *run) inspectClusters(ctx context.Context) error {
	if err := r.inspectNodes(ctx); err != nil {
		return err
	}
	if r.facts[r.Self].Member != "" {
		r.rolekey = r.Dial(r.cfg)
		r.record, r.recordErr = r.rolekey.ReadRecord(ctx)
	}
	if !r.needsKeys() {
		// No SSH keys need to be restored, so there is nothing to do on machines where Rolekey is not
		// installed. Ignore them.
		r.cfg.Nodes = selectNodes(r.cfg.Nodes, func(n ganeti.Node) bool { return !errors.Is(r.missing[n.Name], ganeti.ErrNoRolekey) })
		maps.DeleteFunc(r.missing, func(name cluster.Name, _ error) bool { return !r.isGanetiNode(name) })
	}
	return cmp.Or(ctx.Err(), r.checkClusters())
}

// inspectNodes reads Ganeti's configuration into r.cfg, and inspects each of its nodes to fill r.facts.
// It also tries the nodes that are marked offline.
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

// NotMasterError returns the error for a command that was run on a node other than Ganeti's master.
func NotMasterError(master cluster.Name) error {
	return cluster.Errorf(cluster.CodeNotMaster, "This is not Ganeti's master, please connect to node '%s' and rerun the command", master)
}

// collectAnswers runs the callback for all given nodes in parallel, and returns the successful results
// by node name. A node for which the callback fails is added to r.missing. The error is non-nil only if
// the local node has failed or ctx is done.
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
func (s *snapshot) listReached() []ganeti.Node {
	return selectNodes(s.cfg.Nodes, func(n ganeti.Node) bool { return s.missing[n.Name] == nil })
}

func (s *snapshot) listReachedCandidates() []ganeti.Node {
	return selectNodes(s.listReached(), func(n ganeti.Node) bool { return n.Candidate })
}

func selectNodes(nodes []ganeti.Node, keep func(ganeti.Node) bool) []ganeti.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n ganeti.Node) bool { return !keep(n) })
}

func (s *snapshot) isGanetiNode(name cluster.Name) bool {
	return slices.ContainsFunc(s.cfg.Nodes, func(n ganeti.Node) bool { return n.Name == name })
}

// listMissing returns an Open entry, with a remedy, for each node for which a call has failed. The
// command cannot finish until these nodes work.
func (s *snapshot) listMissing() (open []Open) {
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

func (s *snapshot) hasMachine(matches func(ganeti.Facts) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.facts)), matches)
}

// needsKeys reports whether root's SSH keys must be handed back, because Rolekey has at least begun to
// take them over. If the result is false, the command must leave Ganeti's files and its
// modify_ssh_setup flag alone.
//
// That flag alone cannot answer the question. It is off while Rolekey manages the keys, but also in a
// Ganeti cluster created with --no-ssh-init.
func (s *snapshot) needsKeys() bool {
	if s.record.Mode == cluster.GanetiFull ||
		s.hasMachine(func(f ganeti.Facts) bool { return f.Installed == cluster.GanetiFull || f.OffersOwnKey }) {
		return true
	}
	// "rolekey ganeti adopt" saves the authorized_keys lines that it removes. If any machine has such
	// lines, the keys must be handed back even though Rolekey's hooks are not installed. The exception
	// is a Ganeti that already manages the keys again.
	return !s.cfg.ModifySSHSetup && s.hasMachine(func(f ganeti.Facts) bool { return len(f.Retired) > 0 })
}

// isAdopted reports whether the cluster's state or any machine shows that Rolekey has adopted Ganeti,
// even partly.
func (s *snapshot) isAdopted() bool {
	return s.record.Mode != "" || s.needsKeys() || s.hasMachine(func(f ganeti.Facts) bool { return f.Installed != "" || f.Record.IsStored() })
}
