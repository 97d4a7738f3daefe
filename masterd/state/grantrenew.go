package state

import (
	"slices"
	"time"

	"rolekey/cluster"
)

// Steps of AuthoritiesChange.
const (
	AuthoritiesPrepare = "prepare" // all nodes also trust the next roots
	AuthoritiesSwitch  = "switch"  // the next roots issue certificates; the former ones are still trusted
	AuthoritiesRetire  = "retire"  // former roots are no longer trusted
	AuthoritiesReplace = "replace" // the new roots replace all others at once
)

// AuthoritiesChange is one phase of the renewal of the authorities for services.
type AuthoritiesChange struct {
	Step string
	New  []NewRoot // for AuthoritiesPrepare and AuthoritiesReplace: one for each authority
	Job  *JobUpdate
}

type authoritiesWire struct {
	Step string        `json:"step"`
	New  []newRootWire `json:"new,omitempty"`
	Job  *JobUpdate    `json:"job,omitempty"`
}

func (c AuthoritiesChange) wire() any { return authoritiesWire{c.Step, revealRoots(c.New), c.Job} }

// maxRoots is how many roots of one authority are trusted at once. The oldest one goes first.
const maxRoots = 4

func (c *authoritiesWire) apply(d *draft) error {
	if d.Grants == nil {
		return conflict("there are no authorities for services")
	}
	d.ownGrants()
	last := d.lastEnd()
	for i := range d.Grants.Authorities {
		a := &d.Grants.Authorities[i]
		a.Roots = slices.Clone(a.Roots)
		if err := c.change(a, d.FeatureLevel, last, d.now); err != nil {
			return err
		}
	}
	if c.Step == AuthoritiesReplace {
		d.Grants.Held = cluster.Digest{}
	}
	d.Grants.catalog, d.mapped = nil, true
	return d.linkJob(c.Job)
}

func (c *authoritiesWire) change(a *GrantAuthority, level int, last, now time.Time) error {
	switch c.Step {
	case AuthoritiesPrepare, AuthoritiesReplace:
		at := slices.IndexFunc(c.New, func(r newRootWire) bool { return r.Authority == a.Name })
		switch {
		case at < 0 && c.Step == AuthoritiesReplace:
			return conflict("authority %s would not be replaced", a.Name)
		case at < 0:
			return nil // this one is not renewed
		}
		root, err := c.New[at].root()
		if err != nil {
			return err
		}
		if c.Step == AuthoritiesReplace {
			a.Roots, a.Next, a.Known, a.Revoked = []GrantRoot{root}, false, false, nil
			break
		}
		if a.Next {
			return conflict("authority %s is being renewed already", a.Name)
		}
		a.Roots, a.Next = append(a.Roots[:min(len(a.Roots), maxRoots-1)], root), true
		a.Known = false
	case AuthoritiesSwitch:
		if !a.Next {
			return nil
		}
		end := len(a.Roots) - 1
		a.Roots[0].Ends = last
		a.Roots, a.Next = append([]GrantRoot{a.Roots[end]}, a.Roots[:end]...), false
	case AuthoritiesRetire:
		keep := 1
		if a.Next {
			return conflict("authority %s is being renewed", a.Name)
		}
		if len(a.Roots) == keep {
			return nil
		}
		a.Roots = a.Roots[:keep]
	default:
		return badFormat("authorities: unknown step %.40q", c.Step)
	}
	a.bump(level, now)
	return nil
}

// lostCandidate reports whether a node has lost the role of a candidate, or its machine was
// replaced.
func (d *draft) lostCandidate(before *State) bool {
	if d.Grants == nil || !d.ownNodes {
		return false
	}
	return slices.ContainsFunc(before.Candidates(), func(n *Node) bool {
		now := d.Nodes[n.UUID]
		return now == nil || !now.listed() || now.Incarnation != n.Incarnation
	})
}

// markKnown marks all authorities: somebody who is no candidate knows their keys.
func (d *draft) markKnown() {
	if d.Grants == nil || len(d.Grants.Authorities) == 0 {
		return
	}
	d.ownGrants()
	for i := range d.Grants.Authorities {
		d.Grants.Authorities[i].Known = true
	}
}
