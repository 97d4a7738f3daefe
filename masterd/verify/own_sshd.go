package verify

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// ownOffer is a test in which a node offers unauthorized keys to its own sshd, which must refuse them.
// The connection comes from a loopback address, so that the failed login does not get a node's network
// address blocked.
type ownOffer struct {
	node   *state.Node
	keysOf []cluster.NodeID // candidates whose SSH keys the node's sshd must refuse
	result rpc.OwnSSHDResult
}

// planOwnOffers plans the test in which each node offers unauthorized keys to its own sshd.
//
// The map may deny SSH access to some candidates. Each node tests just one of those candidates, so that
// one connection is enough. The parameter runCount counts the runs of verify, and rotates the choice.
// With the AllPairs option, each node tests all those candidates, up to rpc.MaxProbeTargets. A key that
// the node accepted in an earlier run is always tested.
func (c *check) planOwnOffers(runCount int) (all []*ownOffer) {
	barred := c.listBarred()
	accepted := c.listOpenLinks(state.CheckOwnSSHD)
	each := min(len(barred), 1)
	if c.opts.AllPairs {
		each = min(len(barred), rpc.MaxProbeTargets)
	}

	for i, n := range c.listAnswering() {
		o := &ownOffer{node: n}
		for _, l := range accepted {
			if l.to == n.UUID && slices.Contains(barred, l.from) {
				o.keysOf = lists.AppendNew(o.keysOf, l.from)
			}
		}
		for k := range each {
			o.keysOf = lists.AppendNew(o.keysOf, barred[(runCount+i+k)%len(barred)])
		}
		o.keysOf = o.keysOf[:min(len(o.keysOf), rpc.MaxProbeTargets)]
		all = append(all, o)
	}
	return all
}

// listBarred returns the candidates to which the map denies SSH access.
func (c *check) listBarred() (barred []cluster.NodeID) {
	for _, e := range c.held.Candidates {
		if c.forbidsReach() || (c.held.SSHReach == cluster.ReachMaster && e.UUID != c.held.Master) {
			barred = append(barred, e.UUID)
		}
	}
	return barred
}

// makeOwnOffers asks the nodes to test their own sshd, and stores each result in the corresponding
// ownOffer. No concurrency limit is needed, because each node connects only to itself.
func (c *check) makeOwnOffers(ctx context.Context, all []*ownOffer) {
	ctx, cancel := context.WithTimeout(ctx, singleProbeTimeout+c.scaleTimeout())
	defer cancel()

	task.ForEach(all, task.Unlimited, func(_ int, o *ownOffer) {
		req := rpc.ProbeRequest{Calls: []cluster.NodeID{}, Logins: []cluster.NodeID{}, OwnSSHD: &rpc.OwnSSHDProbe{KeysOf: o.keysOf}}
		switch reply, err := c.ask.Probe(ctx, o.node.UUID, req); {
		case err != nil:
			o.result.Error = describeError(err)
		case reply.OwnSSHD == nil:
			o.result.Error = "there was no attempt"
		default:
			o.result = *reply.OwnSSHD
		}
	})
}

// reportOwnOffers reports the unauthorized keys that a node's own sshd accepted, and the nodes where
// the test could not run. A refused candidate key is not counted as a rejected login: an
// authorized_keys line with from= could refuse the key over loopback and still accept it from
// elsewhere.
func (c *check) reportOwnOffers(all []*ownOffer) {
	defer c.beginCheck(state.CheckOwnSSHD)()

	var unasked []string
	var why string
	for _, o := range all {
		switch n := o.node; {
		case o.result.Stranger == rpc.LoginAdmitted:
			if !c.acceptsAnyKey[n.UUID] {
				c.acceptsAnyKey[n.UUID] = true
				c.reportNode(n, wire.CodeNodeSSH, "its sshd lets a client log in here as root with a key that nobody authorized").
					setCause(anyKeyCause, "").setRemedies(RepairNone, c.adviseOnAnyKey(n)[:2]...)
			}
			continue
		case o.result.Stranger == rpc.LoginRefused:
			c.count.refusedLogins++
			c.reportAcceptedCandidates(o)
			if o.result.Error == "" {
				continue
			}
		case c.noLogin[n.UUID], c.stoppedSSHD[n.UUID]: // an earlier finding says that nobody can log in there
			continue
		}

		unasked = append(unasked, string(o.node.Name))
		if len(unasked) == 1 {
			why = string(o.node.Name) + ": " + sanitizeText(o.result.Error)
		}
	}

	if len(unasked) > 0 {
		c.reportNotice("Not checked: whether sshd refuses unauthorized keys on " + joinNames(unasked) + " (" + why + ").")
	}
}

// reportAcceptedCandidates reports the candidate keys that a node's sshd accepted although it must
// refuse them. It skips keys found in the node's authorized_keys, since those lines are already
// reported.
func (c *check) reportAcceptedCandidates(o *ownOffer) {
	a := c.answers[o.node.UUID]
	isInFile := func(k cluster.SSHKey) bool {
		return slices.Contains(a.Foreign, k.Fingerprint()) || slices.ContainsFunc(a.Authorized, k.Equal)
	}
	for _, id := range o.keysOf {
		if e := c.held.Candidate(id); slices.Contains(o.result.Accepted, id) && !slices.ContainsFunc(e.SSH, isInFile) {
			c.reportNode(o.node, wire.CodeNodeSSH, "its sshd accepts the SSH key of node '%s' for root, although ssh_reach is %s", e.Name, c.held.SSHReach).
				setCause("sshd accepts the key of a node that ssh_reach excludes", "the key of "+string(e.Name)).setPeer(c.s.Node(id)).
				setRemedies(RepairNone, adviseOnNodeKey(e.Name)...)
		}
	}
}
