package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// GrantRotation holds the facts about the rotation of a service CA that cannot be derived from the CA's
// list of root certificates. It is immutable.
type GrantRotation struct {
	Since time.Time `json:"since"`

	// Exposed is set if somebody other than a master candidate may know a CA key that is being
	// replaced.
	Exposed bool `json:"exposed,omitempty"`

	// Requested is set when a renewal of the CA is requested, and cleared when the CA gets its next
	// root certificate.
	Requested bool `json:"requested,omitempty"`

	// Vouched concerns services that cannot confirm that they have loaded new files. It is set if the
	// administrator has given this confirmation on their behalf, for all phases of the rotation.
	Vouched bool `json:"vouched,omitempty"`

	// Lost lists the nodes that made the rotation necessary by losing the candidate role.
	Lost []LostRole `json:"lost,omitempty"`

	// Losses counts the events, such as demotions, after which somebody other than a candidate knew the
	// CA's keys. Unlike the field Lost, the count includes the removal of a candidate from the cluster.
	Losses uint64 `json:"losses,omitempty"`
}

// LostRole says when a node has lost the role of a candidate.
type LostRole struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Time        time.Time      `json:"time"`
}

// WithRequest returns a copy of r that records a request to renew the CA. The parameter order
// supplies the request's options, Vouched and Exposed.
func (r GrantRotation) WithRequest(order GrantRotation) GrantRotation {
	r.Requested = true
	r.Vouched = order.Vouched
	r.Exposed = r.Exposed || order.Exposed
	return r
}

// WithLoss returns a copy of r that records that somebody other than a candidate knows all keys of the
// CA. The parameter lost lists the demoted nodes that know the keys, if any. The CA then needs
// another root certificate. The administrator's earlier confirmation does not cover that
// certificate, so Vouched is cleared.
func (r GrantRotation) WithLoss(lost []LostRole) GrantRotation {
	earlier := slices.DeleteFunc(slices.Clone(r.Lost), func(old LostRole) bool {
		return slices.ContainsFunc(lost, func(l LostRole) bool { return l.Node == old.Node })
	})
	r.Exposed = true
	r.Vouched = false
	r.Lost = append(earlier, lost...)
	return r
}

// OneAuthority limits an AuthoritiesChange to a single service CA.
type OneAuthority struct {
	Name  string         `json:"name"`
	Stage cluster.Digest `json:"stage"` // result of the CA's DigestStage when the step was planned

	// Rotation becomes the CA's rotation record if the CA has none yet. For AuthoritiesRequest, it also
	// holds the options of the request.
	Rotation GrantRotation `json:"rotation"`

	// LeftBehind lists the services that the step cuts off because they have not confirmed the previous
	// phase. It needs feature level LevelEvidence.
	LeftBehind []LeftBehind `json:"left_behind,omitempty"`
}

// LeftBehind identifies a service that had not confirmed one phase of a CA rotation when the next phase
// began.
type LeftBehind struct {
	Node  cluster.NodeID `json:"node"`
	Grant string         `json:"grant"`
	Time  time.Time      `json:"time"`
}

// MaxLeftBehind is the maximum number of LeftBehind records for one CA.
const MaxLeftBehind = 1024

// recordLeftBehind adds list to a.LeftBehind, replacing earlier records for the same services. It keeps
// the newest MaxLeftBehind records.
func (a *GrantAuthority) recordLeftBehind(list []LeftBehind) {
	a.LeftBehind = append(selectRecords(a.LeftBehind, func(old LeftBehind) bool {
		return !slices.ContainsFunc(list, func(l LeftBehind) bool { return l.Node == old.Node && l.Grant == old.Grant })
	}), list...)
	keepNewest(&a.LeftBehind, MaxLeftBehind)
}

// DigestStage returns a digest that identifies the current stage of the CA's rotation. It covers the
// root certificates, which of them issues and which is next, and whether their keys are exposed. A step
// that was planned or requested for one stage is not valid for another.
func (a *GrantAuthority) DigestStage() cluster.Digest {
	stage := GrantAuthority{Roots: a.Roots, Next: a.Next, Known: a.Known, Rotation: new(GrantRotation)}
	if a.Rotation != nil {
		stage.Rotation.Losses = a.Rotation.Losses
	}
	text, _ := json.Marshal(stage) // cannot fail for these plain values
	return cluster.DigestOf(text)
}

// NewestRoot returns the root certificate that is prepared to issue next or, if there is none, the one
// that currently issues.
func (a *GrantAuthority) NewestRoot() *GrantRoot {
	if a.Next {
		return &a.Roots[len(a.Roots)-1]
	}
	return &a.Roots[0]
}

// changeOne applies the rotation step to the single CA that c.Only specifies.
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
	a.recordLeftBehind(c.Only.LeftBehind)
	return c.change(d, a, d.lastCertificateExpiry())
}

// makeRoom checks that the given CA has room for the new root certificate in c. If the CA has already
// prepared a root certificate to issue next, makeRoom removes that certificate, since it has issued
// nothing. Other root certificates are never removed here, because services may still use them.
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

// clearRequest marks a pending renewal request as fulfilled, after the CA has received a new root
// certificate.
func (a *GrantAuthority) clearRequest() {
	if a.Rotation != nil {
		next := *a.Rotation
		next.Requested = false
		a.Rotation = &next
	}
}

// followLostRoles checks whether a master candidate of the given earlier state has been demoted,
// removed or replaced by a new incarnation. Candidates know all secrets and the keys of all service
// CAs, so these are then marked as known to a former candidate.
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
		case n.WasCandidate && !n.Flags.Offline:
			// A cluster recovery has demoted the node. A recovery exposes the keys for good, so do
			// not record a LostRole, which a promotion would clear.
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

// recordExposure records that somebody other than a master candidate knows all secrets and the keys of
// all service CAs. The parameter lost lists the demoted nodes that have this knowledge, if any.
func (d *draft) recordExposure(lost ...LostRole) {
	if d.Grants == nil {
		return
	}

	d.ownGrants()
	d.exposeDormant(lost)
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

// ListLostRoles returns when each node last lost the candidate role, as far as the stored maps show. It
// ignores demotions by a recovery. Below feature level LevelServices, the maps are the only record of
// these losses.
func (s *State) ListLostRoles() []LostRole {
	var all GrantRotation
	prev := new(candmap.Map)
	for _, e := range s.Chain {
		m, err := candmap.DecodeMap(e.Payload)
		if err != nil {
			continue // cannot happen: the chain has been validated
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
