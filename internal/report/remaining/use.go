package remaining

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/lists"
)

// LevelUses is the feature level from which the state stores the uses of revoked keys.
const LevelUses = 14

// Limits of the record of one node. The uses of further holders are counted under FurtherKeys.
const (
	MaxUses  = 16 // holders of uses, and likewise of undecided logins
	maxNamed = 4  // keys of one Use, and likewise client addresses
)

// UndecidedLifetime is how long a login that could not be dated is reported as not checked.
const UndecidedLifetime = 7 * 24 * time.Hour

// Logins summarizes the logins with one holder's revoked keys on one node.
type Logins struct {
	First time.Time    `json:"first"` // by the master's clock, like Last
	Last  time.Time    `json:"last"`
	Count int64        `json:"count"`
	From  []netip.Addr `json:"from,omitempty"` // the first few addresses of the clients
}

// Use records that one holder's SSH keys have opened root's account on one node after their revocation.
//
// Each login has an ID. ID is that of the first login, and is the ID of the entry in the list of
// remaining access. LastID is that of the newest login. A dismissal stores both, so that it covers the
// logins up to the newest one, and no later login.
type Use struct {
	ID     string   `json:"id"`
	LastID string   `json:"last_id"`
	Holder Holder   `json:"holder"`
	Keys   []string `json:"keys,omitempty"` // SHA256 fingerprints of the first few keys
	Logins
}

// Undecided records that a login with one of the holder's keys may have happened while the key was
// revoked. If the key is unknown, the holder is FurtherKeys.
type Undecided struct {
	Holder Holder    `json:"holder"`
	Judged time.Time `json:"judged"` // when the master examined the login
}

// Position identifies a login in the sequence of logins that a node reports.
type Position struct {
	Boot string        `json:"boot"`  // the machine's boot ID
	At   time.Duration `json:"at_ns"` // the time of the login on the monotonic clock of that boot
}

// NodeUses is what the master has concluded from one node's logins.
type NodeUses struct {
	Name      cluster.Name `json:"name"`     // the node's name at the newest login, for after its removal
	Position  Position     `json:"position"` // the newest login that this record accounts for
	Uses      []Use        `json:"uses,omitempty"`
	Undecided []Undecided  `json:"undecided,omitempty"`
}

// IsEmpty reports whether n has neither a use nor an undecided login.
func (n NodeUses) IsEmpty() bool { return len(n.Uses)+len(n.Undecided) == 0 }

// AddUse adds the logins in u, which must be newer than those in n. It copies the slices that it changes.
func (n *NodeUses) AddUse(u Use) {
	find := func() int { return slices.IndexFunc(n.Uses, func(o Use) bool { return o.Holder == u.Holder }) }
	if find() < 0 && len(n.Uses) >= MaxUses {
		u.Holder = FurtherKeys
	}

	n.Uses = slices.Clone(n.Uses)
	if i := find(); i >= 0 {
		n.Uses[i] = n.Uses[i].extend(u)
	} else {
		n.Uses = append(n.Uses, u)
	}
}

func (u Use) extend(later Use) Use {
	u.LastID = later.LastID
	u.First = cluster.PickEarlier(u.First, later.First)
	u.Last = cluster.PickLater(u.Last, later.Last)
	u.Count += later.Count
	u.Keys = appendFew(u.Keys, later.Keys)
	u.From = appendFew(u.From, later.From)
	return u
}

// appendFew returns a copy of list with the new elements of more, up to a total of maxNamed.
func appendFew[T comparable](list, more []T) []T {
	list = slices.Clone(list)
	for _, v := range more {
		list = lists.AppendNew(list, v)
	}
	return list[:min(len(list), maxNamed)]
}

// AddUndecided adds u, and drops the records that u replaces or that have expired by its time.
func (n *NodeUses) AddUndecided(u Undecided) {
	isExpired := func(o Undecided) bool { return u.Judged.Sub(o.Judged) >= UndecidedLifetime }
	isReplaced := func(o Undecided) bool { return o.Holder == u.Holder }

	list := slices.DeleteFunc(slices.Clone(n.Undecided), isExpired)
	if !slices.ContainsFunc(list, isReplaced) && len(list) >= MaxUses {
		u.Holder = FurtherKeys
	}
	n.Undecided = append(slices.DeleteFunc(list, isReplaced), u)
}

// Extend returns n with the conclusions from later logins.
func (n NodeUses) Extend(later NodeUses) NodeUses {
	n.Name = cmp.Or(later.Name, n.Name)
	n.Position = cmp.Or(later.Position, n.Position)
	for _, u := range later.Uses {
		n.AddUse(u)
	}
	for _, u := range later.Undecided {
		n.AddUndecided(u)
	}
	return n
}

// OmitDismissed returns n without the uses whose newest login has one of the dismissed IDs. A use that
// has gained a login since the administrator saw it stays, under a new ID.
func (n NodeUses) OmitDismissed(dismissed []string) NodeUses {
	var kept []Use
	for _, u := range n.Uses {
		if slices.Contains(dismissed, u.LastID) {
			continue
		}
		if slices.Contains(dismissed, u.ID) {
			u.ID = u.LastID
		}
		kept = append(kept, u)
	}

	n.Uses = kept
	return n
}
