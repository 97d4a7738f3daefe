package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// GrantRotation is what the roots of an authority do not tell about their replacement. It is
// immutable.
type GrantRotation struct {
	Since time.Time `json:"since"`
	// Exposed is set if somebody who is no candidate may know the key of a root that is replaced.
	Exposed bool `json:"exposed,omitempty"`
	// Requested is set from an order to renew the authority until it has a next root.
	Requested bool `json:"requested,omitempty"`
	// Vouched is set if root has confirmed all phases for the services that cannot confirm them.
	Vouched bool `json:"vouched,omitempty"`
	// Lost has the nodes whose loss of the candidate role is a cause of the rotation.
	Lost []LostRole `json:"lost,omitempty"`
	// Losses counts the changes by which others came to know the keys. Lost lacks removed nodes.
	Losses uint64 `json:"losses,omitempty"`
}

// LostRole says when a node has lost the role of a candidate.
type LostRole struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Time        time.Time      `json:"time"`
}

// WithRequest returns the rotation after an order to renew the authority.
func (r GrantRotation) WithRequest(order GrantRotation) GrantRotation {
	r.Requested = true
	r.Vouched = order.Vouched
	r.Exposed = r.Exposed || order.Exposed
	return r
}

// WithLoss returns the rotation after others have come to know all keys. Root has not vouched for
// the root that this makes necessary.
func (r GrantRotation) WithLoss(lost []LostRole) GrantRotation {
	earlier := slices.DeleteFunc(slices.Clone(r.Lost), func(old LostRole) bool {
		return slices.ContainsFunc(lost, func(l LostRole) bool { return l.Node == old.Node })
	})
	r.Exposed = true
	r.Vouched = false
	r.Lost = append(earlier, lost...)
	return r
}

// OneAuthority limits an AuthoritiesChange to one authority.
type OneAuthority struct {
	Name  string         `json:"name"`
	Stage cluster.Digest `json:"stage"` // as DigestStage returned it when the step was planned
	// Rotation is recorded if the authority has none. For AuthoritiesRequest, it is the order.
	Rotation GrantRotation `json:"rotation"`
	// LeftBehind has the services that the step cuts off. It needs LevelEvidence.
	LeftBehind []LeftBehind `json:"left_behind,omitempty"`
}

// LeftBehind is a service that had not confirmed a phase when the next one began.
type LeftBehind struct {
	Node  cluster.NodeID `json:"node"`
	Grant string         `json:"grant"`
	Time  time.Time      `json:"time"`
}

// MaxLeftBehind limits the records of one authority.
const MaxLeftBehind = 1024

// noteLeftBehind keeps the last record of each service.
func (a *GrantAuthority) noteLeftBehind(list []LeftBehind) {
	a.LeftBehind = append(selectRecords(a.LeftBehind, func(old LeftBehind) bool {
		return !slices.ContainsFunc(list, func(l LeftBehind) bool { return l.Node == old.Node && l.Grant == old.Grant })
	}), list...)
	keepNewest(&a.LeftBehind, MaxLeftBehind)
}

// DigestStage identifies the roots of the authority, their parts, and who knows their keys. A step
// that was planned or ordered for one stage is not valid for another.
func (a *GrantAuthority) DigestStage() cluster.Digest {
	stage := GrantAuthority{Roots: a.Roots, Next: a.Next, Known: a.Known, Rotation: new(GrantRotation)}
	if a.Rotation != nil {
		stage.Rotation.Losses = a.Rotation.Losses
	}
	text, _ := json.Marshal(stage) // plain values marshal
	return cluster.DigestOf(text)
}

// NewestRoot returns the next root, or else the one that issues.
func (a *GrantAuthority) NewestRoot() *GrantRoot {
	if a.Next {
		return &a.Roots[len(a.Roots)-1]
	}
	return &a.Roots[0]
}

// changeOne takes a step of one authority.
func (c *authoritiesWire) changeOne(d *draft) error {
	a := d.Grants.Authority(c.Only.Name)
	switch {
	case a == nil || a.DigestStage() != c.Only.Stage:
		return conflict("authority %.80q was changed meanwhile", c.Only.Name)
	case !validTime(c.Only.Rotation.Since) || len(c.Only.Rotation.Lost) > MaxNodes || len(c.Only.LeftBehind) > MaxLeftBehind:
		return badFormat("authority %s: the rotation is not well formed", a.Name)
	case a.Rotation == nil:
		a.Rotation = &c.Only.Rotation
	}

	switch c.Step {
	case AuthoritiesRequest:
		a.Rotation = new(a.Rotation.WithRequest(c.Only.Rotation))
		return nil
	case AuthoritiesFinish:
		return d.finishRotation(a)
	case AuthoritiesPrepare:
		if err := c.makeRoom(a); err != nil {
			return err
		}
	}

	if !d.Grants.Held.IsZero() {
		return conflict("since a recovery it is not sure what the nodes trust")
	}
	a.noteLeftBehind(c.Only.LeftBehind)
	return c.change(d, a, d.lastEnd())
}

// makeRoom removes a next root, which has issued nothing. Services may use any other one.
func (c *authoritiesWire) makeRoom(a *GrantAuthority) error {
	switch {
	case len(c.New) != 1 || c.New[0].Authority != a.Name:
		return badFormat("authority %s would get no next root", a.Name)
	case a.Next:
		a.Roots = a.Roots[:len(a.Roots)-1]
		a.Next = false
	case !a.HasRoom():
		return conflict("authority %s has %d roots, which services may use", a.Name, len(a.Roots))
	}
	return nil
}

func (d *draft) finishRotation(a *GrantAuthority) error {
	if len(a.Roots) > 1 || a.Known || a.Rotation.Requested {
		return conflict("authority %s is being renewed", a.Name)
	}
	a.LeftBehind = dropRecords(a.LeftBehind, func(l LeftBehind) bool { return l.Time.Before(a.Rotation.Since) })
	a.Rotation = nil
	d.forgetFormerRoots(a)
	return nil
}

// clearRequest notes that the authority has got a new root.
func (a *GrantAuthority) clearRequest() {
	if a.Rotation != nil {
		next := *a.Rotation
		next.Requested = false
		a.Rotation = &next
	}
}

// followLostRoles marks all authorities if a node has lost the role of a candidate, or its machine
// was replaced.
func (d *draft) followLostRoles(before *State) {
	if !d.ownNodes {
		return
	}
	var lost []LostRole
	known := false
	for _, was := range before.Candidates() {
		n := d.Nodes[was.UUID]
		switch {
		case n == nil || n.Incarnation != was.Incarnation:
			known = true
		case n.listed():
		case n.WasCandidate && !n.Flags.Offline: // a recovery takes the role only until the node answers
			known = true
		default:
			known = true
			lost = append(lost, LostRole{n.UUID, n.Incarnation, d.now})
		}
	}
	if known {
		d.recordExposure(lost...)
	}
	d.followReturnedRoles()
}

// recordExposure marks all authorities and secrets: somebody who is no candidate knows them.
func (d *draft) recordExposure(lost ...LostRole) {
	if d.Grants == nil {
		return
	}

	d.ownGrants()
	for i, v := range d.Grants.Values {
		if v.Kind == ValueSecret && d.FeatureLevel >= LevelEvidence {
			d.exposeSecret(&d.Grants.Values[i], lost)
		}
	}

	for i := range d.Grants.Authorities {
		a := &d.Grants.Authorities[i]
		a.Known = true
		if d.FeatureLevel < LevelServices {
			continue
		}

		next := GrantRotation{Since: d.now}
		if a.Rotation != nil {
			next = *a.Rotation
		}
		next = next.WithLoss(lost)
		next.Losses++
		next.Lost = slices.DeleteFunc(next.Lost, func(l LostRole) bool { return d.Nodes[l.Node] == nil })
		a.Rotation = &next
	}
}

// ListLostRoles returns the last loss of the candidate role of each node, as far as the stored maps
// tell, and without those by a recovery. Below LevelServices the state has no other record.
func (s *State) ListLostRoles() []LostRole {
	var all GrantRotation
	prev := new(candmap.Map)
	for _, e := range s.Chain {
		m, err := candmap.DecodeMap(e.Payload)
		if err != nil {
			continue // the chain was checked
		}
		for _, was := range prev.Candidates {
			kept := slices.ContainsFunc(m.Candidates, func(c candmap.Candidate) bool { return c.UUID == was.UUID })
			if !kept && m.Epoch == prev.Epoch && s.Nodes[was.UUID] != nil {
				all = all.WithLoss([]LostRole{{was.UUID, was.Incarnation, m.Issued}})
			}
		}
		prev = m
	}
	return all.Lost
}
