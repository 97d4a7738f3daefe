package access

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/internal/unchecked"
	"rolekey/masterd/state"
)

// A report is replaced by the next one, and lost with its master. This file extracts what must
// outlast it, and unanswered.go lists that while no later report answers for it.

// Limits of the stored sightings. A key whose sighting has no room counts as unknown or not checked.
const (
	maxAllSightings     = 8192
	maxCommandSightings = 256 // so that a command stays well below state.MaxCommand
	maxSightingDetail   = 240 // bytes
)

// SightingsFunc returns the sightings of a node. The master calls it before it replaces the node's
// report, and keeps the result in [Report.Earlier]. It is not safe for concurrent use.
type SightingsFunc func(*state.Node, Node) []remaining.Sighting

// MakeSightingsFunc returns a SightingsFunc that indexes the input once for all nodes.
func MakeSightingsFunc(in Input) SightingsFunc {
	assess := sync.OnceValue(func() *assessment {
		in.Nodes = maps.Clone(in.Nodes)
		return newAssessment(in)
	})
	return func(n *state.Node, heard Node) []remaining.Sighting {
		a := assess()
		a.Nodes[n.UUID] = heard
		return a.examineNode(cmp.Or(a.State.Node(n.UUID), n)).listSightings()
	}
}

// listSightings returns what the node's report shows, and what it leaves unanswered. If there is not
// room for all, new logins to root's account go first, and the keys of machines that have their role last.
func (m *member) listSightings() (list []remaining.Sighting) {
	rank := func(s remaining.Sighting) int {
		switch {
		case s.Key == "":
			return 0
		case s.Reason == remaining.MachineKey && m.getRootKeySearch().lost[s.Key] == nil:
			return 4
		case s.Credential != remaining.SSHKey:
			return 3
		case s.Account != "":
			return 2
		}
		return 1
	}
	all := slices.Concat(m.sighted, m.unanswered)
	slices.SortStableFunc(all, func(a, b remaining.Sighting) int { return rank(a) - rank(b) })

	for _, s := range all {
		if len(list) < remaining.MaxSightings && !m.dismissed[s.Cause] && !slices.ContainsFunc(list, s.Matches) {
			s.Detail = safetext.Shorten(safetext.Line(s.Detail), maxSightingDetail)
			list = append(list, s)
		}
	}
	return list
}

// noteSightings notes what the checks have found in the node's report.
func (m *member) noteSightings() {
	for _, f := range slices.Concat(m.exposures, m.listed) {
		if f.isSighted() {
			m.sighted = append(m.sighted, m.describeSighting(f))
		}
	}

	r := m.heard.Report
	if r == nil {
		return
	}

	if r.RootKeys.OtherKeys {
		m.noteSource()
	}
	if r.hasGap(unchecked.Connection, "") {
		m.sighted = append(m.sighted, remaining.Sighting{Reason: remaining.Unknown, Credential: remaining.Connection})
	}
}

// noteSource notes that the node's sshd has another source of keys, if the node has said so.
func (m *member) noteSource() {
	if cause := m.heard.findSourceID(); cause != "" {
		m.sighted = append(m.sighted, remaining.Sighting{Reason: remaining.OtherSource, Credential: remaining.SSHKey, Cause: cause})
	}
}

// isSighted reports whether a node has seen the access, and neither a map nor a lease ends it.
func (f exposure) isSighted() bool {
	switch f.reason {
	case remaining.UnmanagedLine, remaining.SSHDAccepts, remaining.OtherAccount, remaining.MachineKey:
		return true
	}
	return len(f.keys) > 0 && (f.class == remaining.Connection || f.class == remaining.Process)
}

func (m *member) describeSighting(f exposure) remaining.Sighting {
	s := remaining.Sighting{
		Key:        f.keys[0],
		Reason:     f.reason,
		Credential: f.class,
		Account:    safetext.Shorten(safetext.Line(f.account), maxSubject),
		Detail:     f.detail,
	}
	if !f.hasNodeSeverity {
		s.Severity = f.severity
	}
	if f.reason != remaining.OtherAccount { // the cause of an account depends on the revocation
		s.Cause = f.cause
	}
	if !f.expiry.IsZero() {
		s.Expires = f.expiry.Unix()
	}
	return s
}

// selectUnstoredSightings returns some of the machines whose sightings differ from those in the state.
// members has those of the nodes, and is modified.
func (a *assessment) selectUnstoredSightings(
	members map[cluster.NodeID][]remaining.Sighting,
) map[cluster.NodeID][]remaining.Sighting {
	if a.State.FeatureLevel < remaining.LevelSightings {
		return nil
	}

	all := members
	room := maxAllSightings
	for id, stored := range a.Revocations.Sightings {
		room -= len(stored)
		if a.State.Node(id) == nil {
			all[id] = nil
		}
	}
	for i, m := range a.Revocations.Machines {
		if !a.dismissed[remaining.IdentifyMachine(m.Node)] {
			all[m.Node] = a.examineMachine(&a.Revocations.Machines[i]).listSightings()
		}
	}

	changed := map[cluster.NodeID][]remaining.Sighting{}
	size := 0
	for id, list := range all {
		stored := a.Revocations.Sightings[id]
		growth := len(list) - len(stored)
		if size < maxCommandSightings && growth <= room && !slices.EqualFunc(list, stored, remaining.Sighting.Matches) {
			changed[id] = list
			room -= growth
			size += 1 + len(list)
		}
	}
	return changed
}
