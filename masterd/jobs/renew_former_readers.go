package jobs

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// keyAccess is a bit set of the ways in which a person or node could have read the keys that a renewal
// has created.
type keyAccess uint8

const (
	asCandidate    keyAccess = 1 << iota // a node that held a copy of the replicated state
	asRootNode                           // a node whose SSH key gave it root access to other nodes
	asOfflineNode                        // a node that was set offline but not removed
	asPerson                             // a person who was root on the candidates or could decrypt their disks
	asScopedPerson                       // a person who was root only on nodes that are not candidates

	readsState = asCandidate | asRootNode | asPerson
)

// formerReaders has an entry for each person or node whose access was revoked during a renewal. The
// value says how that person or node could have read the new keys before the revocation.
type formerReaders map[remaining.Holder]keyAccess

// findFormerReaders returns the people and nodes that could read a renewal's keys until their access
// was revoked. The argument since is the earliest revocation time to consider. Revocation times are
// stored in whole seconds, so a slightly earlier revocation may be included too.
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

// includes reports whether any person or node in w had one of the kinds of access in wanted.
func (w formerReaders) includes(wanted keyAccess) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(w)), func(i keyAccess) bool { return i&wanted != 0 })
}

func (w formerReaders) sortHolders() []remaining.Holder {
	return slices.SortedFunc(maps.Keys(w), func(a, b remaining.Holder) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

// judgeKey returns the kinds of access that the revoked key k gave its holder. A candidate's SSH key is
// treated as giving root on other nodes even if only the master's key is accepted, because that
// candidate may have been the master in the meantime.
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
	case s.Params.SSHSetup && s.Params.SSHReach != cluster.ReachNone:
		// Assume that the candidate also had SSH access. If the SSH key is shared, no revocation record
		// links it to this node.
		return asCandidate | asRootNode
	}
	return asCandidate
}

// listNewLimits returns the login restrictions, such as --from, that were imposed on people after the
// given time. Each restriction is represented as a revoked key.
//
// A restriction is recorded with a map version but no time. It counts as new if that version is newer
// than the last stored map from before the given time.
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

// listSetOffline returns the nodes that were set offline or re-added after the given time. It finds
// them by searching the jobs that are newer than the given job. The revocation records are not
// sufficient, because a regular node has no credential that would appear in them.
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
