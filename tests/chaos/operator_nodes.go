package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"rolekey/candmap"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

func (o *operator) applyToNode(ctx context.Context, e Event) error {
	switch e.Kind {
	case Break:
		return o.breakNode(e.Node, e.Fault)
	case SetOffline:
		return o.setOffline(ctx, e.Node)
	case Mend:
		return o.mendNode(ctx, o.findNode(e.Node, o.isImpaired))
	case SortKeys:
		if sortKeyLines(o.world.Nodes()[e.Node]) != nil {
			return errLeftOut // the file is read-only
		}
		return nil
	case Demote:
		return o.demote(ctx, o.findNode(e.Node, o.isStandby))
	case Failover:
		return o.failOver(ctx, o.findNode(e.Node, o.isStandby))
	case RemoveNode:
		return o.removeNode(ctx, e.Node)
	case Autolock:
		return o.lockDisks(ctx)
	}
	return errors.New("no such event")
}

// findNode returns the first node from a number on that has a property, or -1.
func (o *operator) findNode(from int, has func(int) bool) int {
	for i := range o.plan.Nodes {
		if node := (from + i) % o.plan.Nodes; has(node) {
			return node
		}
	}
	return -1
}

func (o *operator) isImpaired(node int) bool { return o.broken[node] != nil || o.offline[node] }

// findCandidate returns the entry of a node in the newest map, or nil.
func (r *Run) findCandidate(node int) *candmap.Candidate {
	m, err := newestMap(r.world.Nodes())
	if err != nil {
		return nil
	}
	return entryOf(m, r.world.Nodes()[node])
}

func (r *Run) isCandidate(node int) bool { return r.findCandidate(node) != nil }

func (r *Run) isVoter(node int) bool {
	c := r.findCandidate(node)
	return c != nil && c.Voter
}

// isStandby reports whether a node is a candidate, and not the master.
func (o *operator) isStandby(node int) bool {
	return o.isCandidate(node) && !leads(o.world.Nodes(), o.world.Nodes()[node])
}

func (r *Run) countNodes(has func(int) bool) (count int) {
	for node := range r.plan.Nodes {
		if has(node) {
			count++
		}
	}
	return count
}

// canSpare reports whether a majority of the voters works without a node.
func (o *operator) canSpare(node int) bool {
	working := o.countNodes(func(n int) bool { return n != node && o.isVoter(n) && !o.isImpaired(n) })
	return 2*working > o.countNodes(o.isVoter)
}

func (o *operator) breakNode(node int, kind FaultKind) error {
	if o.broken[node] != nil || !o.canSpare(node) {
		return errLeftOut
	}
	if o.broken[node] = o.inflictAndCheck(Fault{Kind: kind, Nodes: []int{node}}); o.broken[node] == nil {
		return errLeftOut
	}
	return nil
}

// setOffline sets a node offline. It prefers a broken one, as an administrator does.
func (o *operator) setOffline(ctx context.Context, node int) error {
	if broken := o.findNode(node, func(n int) bool { return o.broken[n] != nil && !o.offline[n] }); broken >= 0 {
		node = broken
	}
	if _, err := o.findMaster(ctx); err != nil {
		return err
	}
	if node == o.master || o.offline[node] || !o.canSpare(node) {
		return errLeftOut
	}
	o.offline[node] = true
	return o.takeRole(ctx, node, role(o.world.Nodes()[node], judge.Offline))
}

func (o *operator) demote(ctx context.Context, node int) error {
	if node < 0 || !o.canSpare(node) {
		return errLeftOut
	}
	return o.takeRole(ctx, node, role(o.world.Nodes()[node], judge.Regular))
}

func (o *operator) removeNode(ctx context.Context, node int) error {
	if !o.canSpare(node) {
		return errLeftOut
	}
	name := o.world.Nodes()[node].Short()
	o.removed = append(o.removed, name)
	return o.takeRole(ctx, node, command{key: "role/" + name, value: judge.Leaving, verb: http.MethodDelete, path: "/2/nodes/" + name})
}

// takeRole copies the SSH key of a candidate, if it is in a file, and gives a command that takes the role.
func (o *operator) takeRole(ctx context.Context, node int, what command) error {
	n := o.world.Nodes()[node]
	if k := o.sshKey(n); k != nil && o.isCandidate(node) {
		o.recordKey(k, judge.Candidate)
		o.retire(k)
	}
	if o.do(ctx, what) != judge.Done {
		return errors.New(o.record.last())
	}
	return nil
}

func (o *operator) failOver(ctx context.Context, node int) error {
	if node < 0 || o.isImpaired(node) || !o.isVoter(node) {
		return errLeftOut
	}
	name := o.world.Nodes()[node].Short()
	o.do(ctx, command{key: "failover", value: name, verb: http.MethodPost, path: "/2/failover", body: wire.Failover{To: name}, direct: true})
	_, err := o.findMaster(ctx)
	return err
}

func (o *operator) lockDisks(ctx context.Context) error {
	master, err := o.findMaster(ctx)
	if err == nil {
		err = o.site.Autolock(master)
	}
	if err != nil {
		return err
	}
	return o.within(recovery, func() error {
		if node := o.findNode(0, o.isUnencrypted); node >= 0 {
			return fmt.Errorf("node%d has not locked its disk", node+1)
		}
		return o.world.Check()
	})
}

func (o *operator) isUnencrypted(node int) bool {
	return o.isCandidate(node) && !opensDisk(o.world.Nodes()[node].Machine(), o.site.Owner())
}

// endFault ends the fault of a node, if it has one.
func (o *operator) endFault(node int) {
	if end := o.broken[node]; end != nil {
		end()
	}
	delete(o.broken, node)
}

// mendNode brings a node back, and waits until it is unlocked and follows the master.
func (o *operator) mendNode(ctx context.Context, node int) error {
	if node < 0 {
		return errLeftOut
	}
	o.endFault(node)
	if err := o.setOnline(ctx, node); err != nil {
		return err
	}
	return o.within(patience, func() error {
		return errors.Join(o.unlockNode(ctx, node), o.checkFollows(ctx, node))
	})
}

func (o *operator) setOnline(ctx context.Context, node int) error {
	if !o.offline[node] {
		return nil
	}
	err := o.order(ctx, func() command { return role(o.world.Nodes()[node], judge.Online) })
	o.offline[node] = err != nil
	return err
}

// unlockNode gives a node its lock key. It returns an error if the node is a candidate that needs
// the key and has not accepted it, for example because masterd is still starting. The other checks miss
// that case, because noded follows the map while masterd is locked.
func (o *operator) unlockNode(ctx context.Context, node int) error {
	n := o.world.Nodes()[node]
	err := unlock(ctx, n, ownerName, o.site.Owner())
	if err != nil && o.isCandidate(node) && hasLockKey(n.Machine()) {
		return fmt.Errorf("unlock %s: %w", n.Short(), err)
	}
	return nil
}

// checkFollows returns nil if the master says that a node has its map.
func (o *operator) checkFollows(ctx context.Context, node int) error {
	var now wire.Map
	if no := o.ask(ctx, &request{verb: http.MethodGet, path: "/2/map", id: rpc.NewRequestID(), out: &now}); no != nil {
		return no
	}
	for _, n := range now.Nodes {
		if short(string(n.Name)) == o.world.Nodes()[node].Short() && n.Hash == now.Hash.String() && n.Reachable {
			return nil
		}
	}
	return fmt.Errorf("node%d does not follow the master", node+1)
}

// mendAll ends all faults, and waits until the cluster has recovered.
func (o *operator) mendAll(ctx context.Context) error {
	for node := range o.plan.Nodes {
		o.endFault(node)
	}
	o.world.Heal()
	err := o.within(recovery, func() (err error) {
		for node := range o.plan.Nodes {
			err = errors.Join(err, o.unlockNode(ctx, node))
		}
		for node := range o.plan.Nodes {
			err = errors.Join(err, o.setOnline(ctx, node))
		}
		return errors.Join(err, o.world.Check())
	})
	if err != nil {
		return fmt.Errorf("the cluster has not recovered: %w", err)
	}
	return nil
}
