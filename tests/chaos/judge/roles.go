package judge

// Values of the registers role/NODE. A command can order each of them. Readings show only the first
// four; the master counts as a candidate.
const (
	Candidate = "candidate"
	Regular   = "regular"
	Drained   = "drained"
	Offline   = "offline"
	Online    = "online"    // no longer offline
	Undrained = "undrained" // no longer drained
	Returned  = "returned"  // neither offline nor drained, and demoted by the same command
	Leaving   = "leaving"   // loses its role, to be added again
	Joined    = "joined"    // was added again
)

// roleState is one possible state of a node.
type roleState struct {
	role string
	was  bool // offline, and a candidate before: it becomes one again
	out  bool // an administrator demoted it: the cluster does not promote it by itself
}

// roleStates numbers all states, so that a set of them is a number, which porcupine can compare.
var roleStates = func() (all []roleState) {
	for _, role := range []string{Candidate, Regular, Drained, Offline} {
		for _, was := range []bool{false, true} {
			for _, out := range []bool{false, true} {
				all = append(all, roleState{role, was, out})
			}
		}
	}
	return all
}()

// roleSet is the set of the states in which a node may be.
type roleSet uint32

func setOf(states ...roleState) (set roleSet) {
	for _, s := range states {
		for i, known := range roleStates {
			if s == known {
				set |= 1 << i
			}
		}
	}
	return set
}

// each returns the union of what a function makes of each state in the set.
func (r roleSet) each(change func(roleState) roleSet) (out roleSet) {
	for i, s := range roleStates {
		if r&(1<<i) != 0 {
			out |= change(s)
		}
	}
	return out
}

// ordered returns what a command makes of a node in one state.
func (s roleState) ordered(value string) roleState {
	switch value {
	case Candidate:
		return roleState{role: Candidate}
	case Regular: // demotes only: offline and drained nodes stay so
		if s.role == Candidate {
			s.role = Regular
		}
		return roleState{role: s.role, out: true}
	case Returned:
		return roleState{role: Regular, out: true}
	case Drained:
		return roleState{role: Drained, out: s.out}
	case Offline:
		return roleState{role: Offline, was: s.was || s.role == Candidate, out: s.out}
	case Online:
		switch {
		case s.role != Offline:
			return s
		case s.was && !s.out:
			return roleState{role: Candidate}
		}
		return roleState{role: Regular, out: s.out}
	case Leaving:
		if s.role == Candidate {
			return roleState{role: Offline, was: true, out: s.out}
		}
	case Joined:
		return roleState{role: Regular, out: s.out}
	case Undrained:
		if s.role == Drained {
			s.role = Regular
		}
	}
	return s
}

// promoted adds what the cluster does by itself: it fills a pool that has room for more candidates
// than the master.
func (r roleSet) promoted(pool int) roleSet {
	if pool < 2 {
		return r
	}
	return r.each(func(s roleState) roleSet {
		if s.role == Regular && !s.out {
			return setOf(s, roleState{role: Candidate})
		}
		return setOf(s)
	})
}
