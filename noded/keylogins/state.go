package keylogins

import (
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/noded/loginreader/seen"
	"rolekey/rpc"
)

// state is the content of the queue that outlasts a restart of noded.
type state struct {
	// Boots has the current boot, and the earlier ones whose journal may still be read.
	Boots map[string]*bootState `json:"boots,omitempty"`

	// Logins is in the order in which noded has read the logins.
	Logins []entry `json:"logins,omitempty"`
}

// bootState is what the queue knows about one boot.
type bootState struct {
	Origin   time.Time     `json:"origin,omitzero"` // see Config.Origin
	Enforced []enforcement `json:"enforced,omitempty"`

	// Seen has the logins that were queued, even if the master has acknowledged them since.
	Seen seen.Set `json:"seen,omitzero"`
}

// enforcement records since when the node has enforced a map.
type enforcement struct {
	Version cluster.Version `json:"version"`
	At      time.Duration   `json:"at_ns"`
}

// entry is a login in the queue. Its Overlap is replaced, but never modified.
type entry struct {
	rpc.KeyLogin

	// IsLate is true if a later login of the same boot was queued before this one.
	IsLate bool `json:"late,omitempty"`
}

// change is the difference between two states. Its state has the logins that are new or modified, and of each boot
// the fields and seen logins that are new.
type change struct {
	state
	Dropped   []remaining.Position `json:"dropped,omitempty"`
	Forgotten []string             `json:"forgotten,omitempty"` // IDs of boots
}

// openBoot returns the state of the boot with the given ID, and creates it if necessary.
func (s *state) openBoot(id string) *bootState {
	if s.Boots == nil {
		s.Boots = map[string]*bootState{}
	}
	if s.Boots[id] == nil {
		s.Boots[id] = &bootState{}
	}
	return s.Boots[id]
}

func (s *state) clone() state {
	c := state{Logins: slices.Clone(s.Logins)}
	for id, b := range s.Boots {
		*c.openBoot(id) = bootState{b.Origin, slices.Clone(b.Enforced), seen.Set{Before: b.Seen.Before, Later: slices.Clone(b.Seen.Later)}}
	}
	return c
}

func (s *state) listLogins() (list []rpc.KeyLogin) {
	for _, e := range s.Logins {
		list = append(list, e.KeyLogin)
	}
	return list
}

// findChange returns the change that turns s into next. The logins that next has in addition must be its last ones.
func (s *state) findChange(next state) (c change) {
	old := map[remaining.Position]entry{}
	for _, e := range s.Logins {
		old[e.Position] = e
	}
	for _, e := range next.Logins {
		if old[e.Position] != e {
			c.Logins = append(c.Logins, e)
		}
		delete(old, e.Position)
	}
	c.Dropped = slices.Collect(maps.Keys(old))

	for id := range s.Boots {
		if next.Boots[id] == nil {
			c.Forgotten = append(c.Forgotten, id)
		}
	}
	for id, b := range next.Boots {
		*c.openBoot(id) = s.openBoot(id).findChange(b)
	}
	return c
}

func (b *bootState) findChange(next *bootState) (c bootState) {
	if !next.Origin.Equal(b.Origin) {
		c.Origin = next.Origin
	}
	if !slices.Equal(next.Enforced, b.Enforced) {
		c.Enforced = next.Enforced
	}
	if next.Seen.Before != b.Seen.Before {
		c.Seen.Before = next.Seen.Before
	}
	c.Seen.Later = slices.DeleteFunc(slices.Clone(next.Seen.Later), b.Seen.Has)
	return c
}

func (s *state) applyChange(c change) {
	s.Logins = slices.DeleteFunc(s.Logins, func(e entry) bool { return slices.Contains(c.Dropped, e.Position) })
	for _, e := range c.Logins {
		if i := s.findLogin(e.Position); i >= 0 {
			s.Logins[i] = e
		} else {
			s.Logins = append(s.Logins, e)
		}
	}

	for _, id := range c.Forgotten {
		delete(s.Boots, id)
	}
	for id, b := range c.Boots {
		if b != nil {
			s.openBoot(id).applyChange(b)
		}
	}
}

func (b *bootState) applyChange(c *bootState) {
	if !c.Origin.IsZero() {
		b.Origin = c.Origin
	}
	if len(c.Enforced) > 0 {
		b.Enforced = c.Enforced
	}
	b.Seen.AddBefore(c.Seen.Before)
	for _, id := range c.Seen.Later {
		b.Seen.Add(id)
	}
}

// findLogin returns the index of the login with the given position, or -1.
func (s *state) findLogin(p remaining.Position) int {
	return slices.IndexFunc(s.Logins, func(e entry) bool { return e.Position == p })
}
