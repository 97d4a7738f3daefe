package verify

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// place is where a check has found a problem.
type place struct {
	node, peer *state.Node // see state.OpenFinding; either may be nil
	key        string      // see state.OpenFinding

	// detail replaces the detail of the finding's first subject, unless it is empty.
	detail string
}

// beginCheck attributes the findings that are added from this call on to the given check, until the
// returned function is called.
//
// Outside such a section, a finding about a node belongs to state.CheckState, and any other finding to
// state.CheckCluster.
func (c *check) beginCheck(name state.VerifyCheck) (end func()) {
	outer := c.current
	c.current = name
	return func() { c.current = outer }
}

// setCheck attributes f to the given check.
func (f *Finding) setCheck(name state.VerifyCheck) *Finding {
	f.check = name
	return f
}

// setPeer records that the node peer took part in the check that found f.
func (f *Finding) setPeer(peer *state.Node) *Finding {
	for i := range f.places {
		f.places[i].peer = peer
	}
	return f
}

// setKey records that f is about one object only; see state.OpenFinding.Key.
func (f *Finding) setKey(key string) {
	for i := range f.places {
		f.places[i].key = key
	}
}

// setNodes makes f stay open until its check has been repeated on each of the nodes.
func (f *Finding) setNodes(nodes []*state.Node) *Finding {
	f.places = nil
	for _, n := range nodes {
		f.places = append(f.places, place{node: n})
	}
	return f
}

// attributeFindings sets the Open field of each finding of this run. It leaves out the problems that the
// master monitors, such as wrong clocks, because the status shows their current state.
func (c *check) attributeFindings(ran *evidence) {
	for _, f := range c.findings {
		if f.Row.Code == wire.CodeNodeTime || health.IsMonitored(f.Stored) {
			continue
		}

		for _, p := range f.places {
			e := state.OpenFinding{Check: f.check, Node: p.node.AsMember(), Peer: p.peer.AsMember(), Key: p.key, Finding: f.Stored}
			if p.detail != "" {
				first := e.Finding.Subjects[0]
				first.Detail = sanitizeText(p.detail)
				e.Finding.Subjects = []finding.Subject{first}
			}
			e.Partial = p.node != nil && ran.rateCheck(e) != complete
			f.Open = append(f.Open, e)
		}
	}
}

// listEarlier returns the open findings of earlier runs.
func (c *check) listEarlier() state.OpenFindings {
	if c.s.LastVerify == nil {
		return nil
	}
	return c.s.LastVerify.Open
}

// selectKept returns the open findings of earlier runs whose checks this run has not repeated.
func (c *check) selectKept(ran *evidence) (kept state.OpenFindings) {
	for _, e := range c.listEarlier() {
		if health.IsApplicable(e, c.s) && (c.hasPanicked || !ran.hasRepeated(e)) {
			kept = append(kept, e)
		}
	}
	return kept
}

// reportKept adds a notice if the status will show findings of earlier runs that this report lacks.
func (c *check) reportKept(kept state.OpenFindings) {
	var found state.OpenFindings
	for _, f := range c.findings {
		found = append(found, f.Open...)
	}

	var checks []string
	for _, e := range kept.OmitRepeated(found) {
		name := string(e.Check)
		if n := c.s.FindMember(e.Node); n != nil {
			name += " on " + string(n.Name)
		}
		checks = append(checks, name)
	}

	if len(checks) > 0 {
		slices.Sort(checks)
		c.reportNotice("Not checked again, or only in part: " + joinNames(slices.Compact(checks)) + ". gnt-cluster status lists the earlier findings.")
	}
}

// link is a test in which one node contacts another.
type link struct{ from, to cluster.NodeID }

// listOpenLinks returns the tests from a Peer to a Node that led to the open findings of the given check.
// A run picks its pairs of nodes in turn, and must add these to repeat the check. Tests that need
// --failing-logins are returned only with that option.
func (c *check) listOpenLinks(name state.VerifyCheck) (links []link) {
	if name.NeedsFailingLogins() && !c.opts.FailingLogins {
		return nil
	}
	for _, e := range c.listEarlier() {
		if e.Check == name && c.s.FindMember(e.Node) != nil && c.s.FindMember(e.Peer) != nil {
			links = append(links, link{e.Peer.ID, e.Node.ID})
		}
	}
	return links
}
