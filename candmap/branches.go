package candmap

import "slices"

// PollSize is the number of other nodes that a node asks for their maps after it has been without
// contact.
const PollSize = 10

// PollQuorum returns how many nodes must answer a poll for the answers to be representative of the
// cluster. The parameter others is the number of nodes that could be asked. At most PollSize of
// them are polled, and the quorum is half of the polled nodes, rounded up.
func PollQuorum(others int) int { return (min(others, PollSize) + 1) / 2 }

// Poll holds the answers that a node collects after it has been out of contact, when it asks other
// nodes of the roster for their maps.
type Poll struct {
	// Others is the number of other nodes that could be asked.
	Others int

	// Answers has one element for each node that answered: that node's maps that are newer than the
	// asking node's, as Keeper.Since returns them.
	Answers [][]Envelope

	// Offered holds maps that were sent to this node outside the poll. They do not count as a vote. But
	// this node may need them as intermediate maps, to verify the map of a polled node.
	Offered []Envelope
}

// Verdict is the result of evaluating a Poll. It specifies which branch of the map history a node
// adopts after it has been out of contact.
type Verdict struct {
	Answers int  // number of valid answers
	Enough  bool // whether Answers reaches PollQuorum
	Newer   int  // number of nodes with a newer map that can be reached from this node's map
	Largest int  // size of the largest group of nodes whose newer maps are on the same branch
	Strange int  // number of nodes with a newer map that cannot be reached from this node's map

	// Maps holds the maps that this node should adopt. It is nil if no branch of the map history has a
	// majority, or if no polled node holds a newer map.
	Maps []Envelope
}

// Doubt returns the restriction on new maps and beacons that remains after the poll: DoubtAll if the
// polled nodes agree on no map that this node can verify, DoubtChanges if too few answered, and
// otherwise Sure.
func (v *Verdict) Doubt() Doubt {
	switch {
	case (v.Newer > 0 && v.Maps == nil) || v.isContradicted():
		return DoubtAll
	case !v.Enough:
		return DoubtChanges
	}
	return Sure
}

// isContradicted reports whether more than half of the answering nodes hold a newer map that cannot be
// reached from this node's map. A minority is ignored, because anybody can forge such a map.
func (v *Verdict) isContradicted() bool { return 2*v.Strange > v.Answers }

// Weigh decides which branch of the map history this node adopts. The parameter held is this node's
// current map. Each polled node with a newer map votes for its own branch, provided that this node
// can verify the branch. A branch needs a majority of these votes. If most of the answering nodes
// hold an unverifiable newer map, no branch is adopted. Nodes without a newer map do not vote,
// because either they were out of contact too, or no newer map exists.
//
// There can be several branches because removed voters can still sign successors of this node's map.
// They cannot sign a successor of the map that removed them, so their maps and the genuine ones form
// different branches.
func (p *Poll) Weigh(held *Verified) Verdict {
	var v Verdict
	var holders []*branch
	for _, maps := range p.Answers {
		if b := branchOf(held, maps); b != nil {
			v.Answers++
			holders = append(holders, b)
		}
	}
	v.Enough = v.Answers >= PollQuorum(p.Others)

	holders = slices.DeleteFunc(holders, func(b *branch) bool { return !b.head.At().Newer(held.At()) })
	ways := p.listBranches(held)
	for _, b := range holders {
		if slices.ContainsFunc(ways, b.isCompatible) {
			v.Newer++
		} else {
			v.Strange++
		}
	}

	var best *branch
	for _, way := range ways {
		votes := 0
		for _, b := range holders {
			if b.isCompatible(way) {
				votes++
			}
		}
		if votes > v.Largest || (votes == v.Largest && best != nil && way.head.At().Newer(best.head.At())) {
			best, v.Largest = way, votes
		}
	}

	if 2*v.Largest > v.Newer && !v.isContradicted() {
		v.Maps = best.maps
	}
	return v
}

// listBranches returns the distinct branches of the map history that this node could adopt if only
// signatures mattered. For each answer, and for p.Offered, it finds the newest map that can be verified
// starting from the given map.
func (p *Poll) listBranches(held *Verified) (ways []*branch) {
	for _, maps := range append(slices.Clip(p.Answers), p.Offered) {
		head, taken, _ := FollowChain(held, maps)
		known := func(b *branch) bool { return b.head.Hash == head.Hash }
		if len(taken) > 0 && !slices.ContainsFunc(ways, known) {
			ways = append(ways, &branch{head, taken})
		}
	}
	return ways
}

// branch is one line of the map history. head is its newest map. maps holds the envelopes that lead to
// head: the earlier maps that changed the signing authority, and head itself.
type branch struct {
	head *Verified
	maps []Envelope
}

// branchOf converts one node's answer to a poll, the argument maps, into a branch of the map history.
// It returns nil if the answer is invalid. An empty answer means that the polled node has no newer map.
// The branch then ends at this node's current map, the argument held.
func branchOf(held *Verified, maps []Envelope) *branch {
	if len(maps) == 0 {
		return &branch{head: held}
	}
	last := maps[len(maps)-1]
	head, err := Genesis(last, last.Hash())
	if err != nil || head.Cluster != held.Cluster || len(maps) > MaxChain {
		return nil
	}
	return &branch{head, maps}
}

// isCompatible reports whether b and o belong to the same line of history: their heads are equal, or a
// node that holds the older head would accept the newer one.
func (b *branch) isCompatible(o *branch) bool {
	older, newer := b, o
	if b.head.At().Newer(o.head.At()) {
		older, newer = o, b
	}
	if older.head.Hash == newer.head.Hash {
		return true
	}
	got, _, _ := FollowChain(older.head, newer.maps)
	return got.Hash == newer.head.Hash
}
