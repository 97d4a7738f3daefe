package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/waittest"
)

// Before a run ends all faults, it ends only so many that a majority of the voters is healthy, and
// demands a removal (G11).

// progressLimit is the time within which G11 promises a master.
const progressLimit = time.Minute

// activeFault is a fault that has not ended.
type activeFault struct {
	Fault
	until time.Duration
	end   func()
}

// nodeHealer is a World in which a node may need more than the end of its faults, such as a restart.
type nodeHealer interface{ healNode(node int) }

// mayLast reports whether G11 holds while the fault goes on. It must hit only the nodes that it names.
func (f Fault) mayLast() bool {
	return slices.Contains([]FaultKind{Kill, KillNoded, stopMasterd, Stop, Cut, OneWay, Full, ReadOnly, Hung}, f.Kind)
}

// endFaults ends the active faults that have a property.
func (r *Run) endFaults(shouldEnd func(activeFault) bool) {
	r.active = slices.DeleteFunc(r.active, func(f activeFault) bool {
		if !shouldEnd(f) {
			return false
		}
		f.end()
		return true
	})
}

func (r *Run) hasFault(node int) bool {
	return slices.ContainsFunc(r.active, func(f activeFault) bool { return slices.Contains(f.Nodes, node) })
}

// isHealthy reports whether a node has no fault and no restored disk.
func (r *Run) isHealthy(node int) bool {
	return !r.hasFault(node) && !slices.ContainsFunc(r.restored, func(o restored) bool { return o.node.Short() == r.world.Nodes()[node].Short() })
}

// hasMajority reports whether most voters and most nodes are healthy. While the map has one voter, raft
// may have two, so all candidates must be healthy then.
func (r *Run) hasMajority(isHealthy func(node int) bool) bool {
	m, err := newestMap(r.world.Nodes())
	if err != nil {
		return false
	}
	var voters, lostVoters, lostCandidates, lostNodes int
	for i, n := range r.world.Nodes() {
		lost := 1
		if isHealthy(i) {
			lost = 0
		}
		lostNodes += lost
		if c := entryOf(m, n); c != nil {
			if lostCandidates += lost; c.Voter {
				voters, lostVoters = voters+1, lostVoters+lost
			}
		}
	}
	return 2*lostVoters < voters && 2*lostNodes < r.plan.Nodes && (voters > 1 || lostCandidates == 0)
}

// healMajority ends faults, the oldest first, until G11 applies.
func (r *Run) healMajority() {
	r.endFaults(func(f activeFault) bool { return !f.mayLast() })
	for len(r.active) > 0 && !r.hasMajority(r.isHealthy) {
		r.active[0].end()
		r.active = r.active[1:]
	}
	for node := range r.plan.Nodes {
		if w, ok := r.world.(nodeHealer); ok && !r.hasFault(node) {
			w.healNode(node)
		}
	}
}

// demandElections slows the disks down as planned, and demands a master. On slow disks that master then
// fails if the cluster can spare it, and another one must be elected. keep takes over that fault.
func (c *client) demandElections(ctx context.Context, isHealthy func(node int) bool, keep func(activeFault)) error {
	if !c.plan.hasSlowDisks() {
		return nil // the removal must succeed within the time for an election
	}

	c.slowDownDisks()
	if _, err := c.awaitMaster(ctx, -1); err != nil {
		return err
	}
	if obstacle := c.prepareElection(ctx, isHealthy); obstacle != "" {
		c.record.note(fmt.Sprintf("%9.3f the master stays: %s", c.world.Now().Seconds(), obstacle), "elections left out ("+obstacle+")")
		return nil
	}

	master, err := c.awaitMaster(ctx, -1)
	if err != nil {
		return err
	}
	f := Fault{Kind: c.plan.masterFault, Nodes: []int{master}}
	end := c.world.Inflict(f)
	if end == nil {
		return fmt.Errorf("this machine cannot cause a %s", f.Kind)
	}
	keep(activeFault{Fault: f, end: end})
	c.record.note(fmt.Sprintf("%9.3f %s of the master %v", c.world.Now().Seconds(), f.Kind, f.Nodes), "elections on slow disks")

	_, err = c.awaitMaster(ctx, master)
	return err
}

// prepareElection promotes nodes until there are three candidates, and lets the jobs end, which may move
// votes. It returns why the cluster cannot spare its master, or "".
func (c *client) prepareElection(ctx context.Context, isHealthy func(node int) bool) (obstacle string) {
	const needed = 3
	if c.plan.Pool < needed {
		return "small pool"
	}

	hasBrokenCandidate := func() bool {
		return c.countNodes(func(node int) bool { return c.isCandidate(node) && !isHealthy(node) }) > 0
	}
	if hasBrokenCandidate() {
		return "broken candidate"
	}

	for node, n := range c.world.Nodes() {
		isAway := c.away != nil && c.away.Short() == n.Short()
		if isHealthy(node) && !isAway && !c.isCandidate(node) && c.countNodes(c.isCandidate) < needed {
			c.do(ctx, role(n, judge.Candidate))
		}
	}
	_ = c.within(progressLimit, waittest.Check(func() bool { // the checks below name what is missing
		return c.countNodes(c.isVoter) >= needed && c.idle(ctx)
	}))

	voters := c.countNodes(c.isVoter)
	c.world.Pause(c.plan.allowForDisks(settled))
	switch {
	case !c.idle(ctx):
		return "running job"
	case min(voters, c.countNodes(c.isVoter)) < needed:
		return "one voter"
	case hasBrokenCandidate():
		return "broken candidate"
	}
	return ""
}

// awaitMaster waits as long as G11 allows for a master other than the node except, and returns its number.
func (r *Run) awaitMaster(ctx context.Context, except int) (master int, err error) {
	err = r.within(progressLimit, func() error {
		for i, n := range r.world.Nodes() {
			asking, cancel := context.WithTimeout(ctx, time.Second) // a paused node does not answer
			found := i != except && isMaster(asking, n)
			cancel()
			if found {
				master = i
				return nil
			}
		}
		return fmt.Errorf("%w within %v", errNoMaster, progressLimit)
	})
	return master, err
}

// demandProgress gives a person a key and removes the person, while the remaining faults go on.
func (c *client) demandProgress(ctx context.Context) error {
	c.healMajority() // the last commands may have changed the voters
	for _, f := range c.active {
		c.record.note(fmt.Sprintf("%9.3f %s of %v goes on", c.world.Now().Seconds(), f.Kind, f.Nodes), "faults during the last removal")
	}

	defer c.speedUpDisks()
	if err := c.demandElections(ctx, c.isHealthy, func(f activeFault) { c.active = append(c.active, f) }); err != nil {
		return err
	}

	k, path := c.keys.make("person/"+people[0]), formatAccessPath(people[0])
	access := &wire.AdministratorAccess{SSH: &[]cluster.SSHKey{k.Public}}
	var nodes []wire.Node
	if err := c.within(c.plan.allowForDisks(progressLimit), func() error {
		access.New = !access.New // the person may exist
		if c.do(ctx, command{key: k.Key, value: k.ID, verb: http.MethodPut, path: path, body: access}) != judge.Done ||
			c.do(ctx, command{key: k.Key, verb: http.MethodDelete, path: path}) != judge.Done {
			return errors.New(c.record.last())
		}
		return nil
	}); err != nil {
		return err
	}
	if no := c.ask(ctx, &request{verb: http.MethodGet, path: "/2/nodes?bulk=1", id: rpc.NewRequestID(), out: &nodes}); no != nil {
		return no
	}
	return c.awaitRefusal(ctx, k, func(node int) bool {
		name := c.world.Nodes()[node].Short()
		isOnline := slices.ContainsFunc(nodes, func(n wire.Node) bool { return short(string(n.Name)) == name && !n.Offline })
		return c.isHealthy(node) && isOnline && (c.away == nil || c.away.Short() != name)
	})
}

// demandRemoval is demandProgress for a Script, whose faults have left a majority all along.
func (o *operator) demandRemoval(ctx context.Context) error {
	isHealthy := func(node int) bool { return !o.isImpaired(node) }
	if !o.hasMajority(isHealthy) {
		return nil
	}

	defer o.speedUpDisks()
	if err := o.demandElections(ctx, isHealthy, func(f activeFault) { o.broken[f.Nodes[0]] = f.end }); err != nil {
		return err
	}

	name := people[0]
	if err := o.addPerson(ctx, name); err != nil { // a new key is in no unmanaged line
		return err
	}
	if err := o.removePerson(ctx, name, false); err != nil {
		return err
	}
	return o.awaitRefusal(ctx, o.latest[name], isHealthy)
}

// awaitRefusal waits until the healthy nodes refuse a key.
func (r *Run) awaitRefusal(ctx context.Context, k *Key, isHealthy func(node int) bool) error {
	return r.within(progressLimit, func() error {
		for i, n := range r.world.Nodes() {
			if isHealthy(i) && n.Login(ctx, n.Machine(), k) {
				return fmt.Errorf("%s accepts the key of the removed person", n.Short())
			}
		}
		return nil
	})
}
