package state

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// Steps of AuthoritiesChange.
const (
	AuthoritiesPrepare = "prepare" // all nodes start to trust the next root certificates, too
	AuthoritiesSwitch  = "switch"  // the next root certificates take over issuing; the old ones stay trusted
	AuthoritiesRetire  = "retire"  // the old root certificates stop being trusted
	AuthoritiesReplace = "replace" // new root certificates replace all others at once

	// The following steps need feature level LevelServices.
	AuthoritiesRequest = "request" // records that the CA must get a new root certificate
	AuthoritiesFinish  = "finish"  // ends the rotation, once no service trusts an old root certificate
	AuthoritiesAdopt   = "adopt"   // after a recovery, takes over the nodes' root certificates and revocations

	// AuthoritiesRenewDormant records that each dormant CA must get a new root certificate when it returns.
	// It needs feature level LevelDormant.
	AuthoritiesRenewDormant = "renew-dormant"
)

// AuthoritiesChange performs one step in the rotation of the CAs that issue certificates for services.
type AuthoritiesChange struct {
	Step string
	New  []NewRoot // a root certificate for each CA; for AuthoritiesPrepare and AuthoritiesReplace
	Job  *JobUpdate

	// The following fields need feature level LevelServices.
	Only *OneAuthority // limits the step to one CA; nil means all CAs

	// Newest is used by the step AuthoritiesAdopt. It holds the root certificates and revocations that
	// the nodes have. If a CA is missing from Newest, the field New must supply a root certificate for
	// that CA.
	Newest *grants.Trust

	// IsExposed is used by the step AuthoritiesRenewDormant. It becomes GrantRotation.Exposed.
	IsExposed bool
}

type authoritiesWire struct {
	Step   string        `json:"step"`
	New    []newRootWire `json:"new,omitempty"`
	Job    *JobUpdate    `json:"job,omitempty"`
	Only   *OneAuthority `json:"only,omitempty"`
	Newest *grants.Trust `json:"newest,omitempty"`

	IsExposed bool `json:"exposed,omitempty"`
}

func (c AuthoritiesChange) wire() any {
	return authoritiesWire{c.Step, revealRoots(c.New), c.Job, c.Only, c.Newest, c.IsExposed}
}

func (c *authoritiesWire) level() int {
	if c.Step == AuthoritiesRenewDormant || c.IsExposed {
		return LevelDormant
	}
	if c.Only != nil && len(c.Only.LeftBehind) > 0 {
		return LevelEvidence
	}
	if c.Only != nil || c.Newest != nil {
		return LevelServices
	}
	return LevelGrants
}

// maxRoots is the maximum number of root certificates of one service CA that are trusted at the same
// time.
const maxRoots = 4

// HasRoom reports whether the CA can take one more root certificate.
func (a *GrantAuthority) HasRoom() bool { return len(a.Roots) < maxRoots }

func (c *authoritiesWire) apply(d *draft) error {
	if d.Grants == nil {
		return conflict("there are no authorities for services")
	}

	d.ownGrants()
	if c.Step == AuthoritiesRenewDormant {
		d.renewDormant(c.IsExposed)
		return d.linkJob(c.Job)
	}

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
		d.mapMayChange = true
	}
	return d.linkJob(c.Job)
}

func (c *authoritiesWire) changeAll(d *draft) error {
	last := d.lastCertificateExpiry()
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

// change applies the rotation step c.Step to the given CA. The argument last is the time by which all
// certificates issued so far expire.
//
// If the CA has no room for another root certificate, AuthoritiesPrepare drops the oldest one. The
// master does not request this step for a full CA. But feature level LevelGrants defined the step this
// way, and raft logs written at that level are still replayed.
func (c *authoritiesWire) change(d *draft, a *GrantAuthority, last time.Time) error {
	a.Roots = slices.Clone(a.Roots)
	switch c.Step {
	case AuthoritiesPrepare, AuthoritiesReplace:
		at := slices.IndexFunc(c.New, func(r newRootWire) bool { return r.Authority == a.Name })
		switch {
		case at < 0 && c.Step == AuthoritiesReplace:
			return conflict("authority %s would not be replaced", a.Name)
		case at < 0:
			return nil // the command does not renew this CA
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
		a.Roots[0].Expires = last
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
