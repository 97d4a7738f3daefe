package state

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// Steps of AuthoritiesChange.
const (
	AuthoritiesPrepare = "prepare" // all nodes also trust the next roots
	AuthoritiesSwitch  = "switch"  // the next roots issue certificates; the former ones are still trusted
	AuthoritiesRetire  = "retire"  // former roots are no longer trusted
	AuthoritiesReplace = "replace" // the new roots replace all others at once

	// These need LevelServices.
	AuthoritiesRequest = "request" // the authority must get a next root
	AuthoritiesFinish  = "finish"  // no service trusts a former root
	AuthoritiesAdopt   = "adopt"   // a recovered state takes over what the nodes trust
)

// AuthoritiesChange is one phase of the renewal of the authorities for services.
type AuthoritiesChange struct {
	Step string
	New  []NewRoot // for AuthoritiesPrepare and AuthoritiesReplace: one for each authority
	Job  *JobUpdate

	// These need LevelServices.
	Only   *OneAuthority // nil: the step concerns all authorities
	Newest *grants.Trust // for AuthoritiesAdopt; New has a root for each authority that it lacks
}

type authoritiesWire struct {
	Step   string        `json:"step"`
	New    []newRootWire `json:"new,omitempty"`
	Job    *JobUpdate    `json:"job,omitempty"`
	Only   *OneAuthority `json:"only,omitempty"`
	Newest *grants.Trust `json:"newest,omitempty"`
}

func (c AuthoritiesChange) wire() any {
	return authoritiesWire{c.Step, revealRoots(c.New), c.Job, c.Only, c.Newest}
}

func (c *authoritiesWire) level() int {
	if c.Only != nil && len(c.Only.LeftBehind) > 0 {
		return LevelEvidence
	}
	if c.Only != nil || c.Newest != nil {
		return LevelServices
	}
	return LevelGrants
}

// maxRoots is how many roots of one authority are trusted at once.
const maxRoots = 4

// HasRoom reports whether the authority can have one more root.
func (a *GrantAuthority) HasRoom() bool { return len(a.Roots) < maxRoots }

func (c *authoritiesWire) apply(d *draft) error {
	if d.Grants == nil {
		return conflict("there are no authorities for services")
	}
	d.ownGrants()
	change := c.changeAll
	switch {
	case c.Only != nil:
		change = c.changeOne
	case c.Step == AuthoritiesAdopt && c.Newest != nil:
		change = c.adoptTrust
	}
	if err := change(d); err != nil {
		return err
	}
	if c.Step != AuthoritiesRequest && c.Step != AuthoritiesFinish {
		d.Grants.catalog = nil
		d.mapped = true
	}
	return d.linkJob(c.Job)
}

func (c *authoritiesWire) changeAll(d *draft) error {
	last := d.lastEnd()
	for i := range d.Grants.Authorities {
		if err := c.change(d, &d.Grants.Authorities[i], last); err != nil {
			return err
		}
	}
	if c.Step == AuthoritiesReplace {
		d.Grants.Held = cluster.Digest{}
	}
	return nil
}

// change takes a step as LevelGrants defines it. Logs of that level are replayed, so a next root
// displaces the oldest one if there is no room. The master does not ask for that.
func (c *authoritiesWire) change(d *draft, a *GrantAuthority, last time.Time) error {
	a.Roots = slices.Clone(a.Roots)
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
			a.Roots = []GrantRoot{root}
			a.Next = false
			a.Known = false
			a.Revoked = nil
			a.clearRequest()
			break
		}

		if a.Next {
			return conflict("authority %s is being renewed already", a.Name)
		}
		a.Roots = append(a.Roots[:min(len(a.Roots), maxRoots-1)], root)
		a.Next = true
		a.Known = false
		a.clearRequest()
	case AuthoritiesSwitch:
		if !a.Next {
			return nil
		}
		end := len(a.Roots) - 1
		a.Roots[0].Ends = last
		a.Roots = append([]GrantRoot{a.Roots[end]}, a.Roots[:end]...)
		a.Next = false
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

	d.bumpList(a)
	return nil
}
