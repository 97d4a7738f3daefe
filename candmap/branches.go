package candmap

import "slices"

// PollSize is the number of other nodes that a node asks for their maps after it has been without
// contact.
const PollSize = 10

// PollQuorum returns how many nodes must answer, so that their answers show the cluster:
// half of those that are asked.
func PollQuorum(others int) int { return (min(others, PollSize) + 1) / 2 }

// Poll holds what nodes of the roster answered to a node that was away.
type Poll struct {
	Others  int          // nodes that could be asked
	Answers [][]Envelope // of each that answered, the maps after the one held, as Keeper.Since returns them
	Offered []Envelope   // maps that somebody delivers; they have no vote, but may lead to a branch
}

// Verdict says which branch of the maps a node follows after it has been without contact.
type Verdict struct {
	Answers int  // valid ones
	Enough  bool // so many that they show the cluster
	Newer   int  // nodes that hold a map which follows from the one held
	Largest int  // the most of them that hold maps of one branch
	Strange int  // nodes that hold a newer map to which nothing leads

	Maps []Envelope // the branch to follow; nil if there is no majority, or nobody holds a newer map
}

// Doubt returns what stays doubtful after the verdict.
func (v *Verdict) Doubt() Doubt {
	switch {
	case (v.Newer > 0 && v.Maps == nil) || v.isContradicted():
		return DoubtAll
	case !v.Enough:
		return DoubtChanges
	}
	return Sure
}

// isContradicted reports whether most nodes hold something else than any map that this node
// could follow. Fewer do not count: anybody can invent such a map.
func (v *Verdict) isContradicted() bool { return 2*v.Strange > v.Answers }

// Weigh decides which branch this node follows: that of most nodes which hold a newer map.
// Nodes that hold nothing newer do not vote. They were away, too, or there is nothing.
//
// Former voters can still sign maps that follow from the one held. But they cannot sign
// what follows from the map that removed them. So these are different branches.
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

// listBranches returns the newest maps that this node could follow by their signatures alone.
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

// branch is a map, and the maps before it that changed the authority.
type branch struct {
	head *Verified
	maps []Envelope
}

// branchOf returns what a node holds that gave this answer, or nil if the answer is not
// valid. No maps mean that it holds nothing newer.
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

// isCompatible reports whether one of the two continues the other: whoever holds the older map
// accepts the newer one.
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
