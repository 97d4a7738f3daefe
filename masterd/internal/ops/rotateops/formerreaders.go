package rotateops

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// keyAccess is a set of the ways in which somebody could read new keys.
type keyAccess uint8

const (
	asCandidate    keyAccess = 1 << iota // a node that had the replicated state
	asRootNode                           // a node whose SSH key opened other nodes
	asOfflineNode                        // a node that was set offline, and is not removed
	asPerson                             // root on the candidates, or a recipient key for their disks
	asScopedPerson                       // root on normal nodes only

	readsState = asCandidate | asRootNode | asPerson
)

// formerReaders has those who have lost access during a renewal, with what they could read until then.
type formerReaders map[remaining.Holder]keyAccess

// findFormerReaders returns those who have lost access to the keys of a renewal since a time. The record
// counts whole seconds, so it may also name one who lost it just before.
func findFormerReaders(s *state.State, job *state.Job, since, now time.Time) formerReaders {
	w := formerReaders{}
	record := s.ListRevocations()
	since = candmap.Stamp(since)
	places := record.Nodes.IndexPlaces()
	for _, k := range slices.Concat(record.Keys, record.Partial, listNewLimits(s, &record, since)) {
		if !k.Time.Before(since) && k.IsRevoked(now) && (k.Expires.IsZero() || k.Expires.After(since)) {
			w.add(k.Holder, judgeKey(s, places, &k))
		}
	}
	for _, k := range record.Recipients {
		if k.Holder.Kind == remaining.Person && !k.Time.Before(since) {
			w.add(k.Holder, asPerson)
		}
	}
	for _, n := range listSetOffline(s, job, since) {
		w.add(remaining.Holder{Kind: remaining.Node, Name: string(n.Name)}, asOfflineNode)
	}
	return w
}

func (w formerReaders) add(h remaining.Holder, i keyAccess) {
	if i != 0 {
		w[h] |= i
	}
}

// includes reports whether anybody had one of these kinds of access.
func (w formerReaders) includes(wanted keyAccess) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(w)), func(i keyAccess) bool { return i&wanted != 0 })
}

func (w formerReaders) sortHolders() []remaining.Holder {
	return slices.SortedFunc(maps.Keys(w), func(a, b remaining.Holder) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

// judgeKey returns what the holder of a revoked key could read with it. A candidate's SSH key counts
// also if it opened nodes only while that candidate was the master, because the master may have changed.
func judgeKey(s *state.State, places state.NodePlaces, k *state.RevokedKey) keyAccess {
	opens := func(n *state.Node) bool { return k.Has(places.Find(n.UUID)) }
	isPerson := k.Holder.Kind == remaining.Person
	switch {
	case isPerson && slices.ContainsFunc(s.Candidates(), opens):
		return asPerson
	case isPerson && slices.ContainsFunc(s.SortedNodes(), opens):
		return asScopedPerson
	case isPerson || k.Renewed:
		return 0
	case k.Credential == remaining.SSHKey:
		return asRootNode
	case s.Params.SSHSetup && s.Params.SSHReach != cluster.ReachNone: // a shared key has no record for the node
		return asCandidate | asRootNode
	}
	return asCandidate
}

// listNewLimits returns the limits that people have got since a time, as revoked keys. Their records
// have a version and no time, so they are compared with the last earlier map that the state keeps.
func listNewLimits(s *state.State, record *state.Revocations, since time.Time) (list []state.RevokedKey) {
	if len(record.Narrowed) == 0 {
		return nil
	}
	last := findMapBefore(s, since)
	for _, p := range record.Narrowed {
		if k := p.DescribeAsKey(); p.Version.Newer(last) {
			k.Time = since
			list = append(list, *k)
		}
	}
	return list
}

func findMapBefore(s *state.State, at time.Time) cluster.Version {
	for _, e := range slices.Backward(s.Chain) {
		if m, err := candmap.DecodeMap(e.Payload); err == nil && m.Issued.Before(at) {
			return e.Version
		}
	}
	return cluster.Version{}
}

// listSetOffline returns the members that later jobs have set offline or added again since a time. A
// normal node has no credential that the record of revocations would list.
func listSetOffline(s *state.State, job *state.Job, since time.Time) (nodes []*state.Node) {
	for _, j := range s.Jobs {
		if j.ID <= job.ID || !j.HasCommitted() || (!j.End.IsZero() && j.End.Before(since)) {
			continue
		}
		for _, op := range state.ParseRequests(j.Ops) {
			if n := s.Find(op.Node); n != nil && !op.DryRun && op.ShutsNodeOut() {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}
