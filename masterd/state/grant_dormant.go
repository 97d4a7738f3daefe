package state

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// LevelDormant is the feature level from which a service CA that leaves the grants file is kept as a
// DormantAuthority.
const LevelDormant = 14

// DormantTime is how long a dormant CA is kept, measured in the cluster's running time.
const DormantTime = 30 * 24 * time.Hour

// Limits on the dormant CAs. Beyond them a CA is deleted early, so that no change is refused.
const (
	maxDormant        = 4 * grants.MaxAuthorities
	maxDormantRevoked = 4 * MaxRevoked // entries in the revocation lists of all dormant CAs
)

// DormantAuthority is a service CA that the grants file does not name. No node receives its root
// certificates, and it is not rotated. It is kept because its key cannot be made again, and it returns if
// a grants file names it.
type DormantAuthority struct {
	GrantAuthority

	// Keep is the value of RunningTime.Total at which the CA is deleted.
	Keep time.Duration `json:"keep"`

	// Holders and People describe the certificates that were valid when the CA became dormant. Those
	// whose holders lack the grant when the CA returns are revoked then.
	Holders []DormantHolder     `json:"holders,omitempty"` // sorted by node
	People  []PersonCertificate `json:"people,omitempty"`

	// Certificates holds the certificate settings that the grants in Holders had, by grant name.
	Certificates map[string]*grants.Certificate `json:"certificates,omitempty"`

	// IsOutdated is set if the CA comes from a recovered state that may lack revocations. It then has no
	// Holders, because the certificates of all nodes are revoked.
	IsOutdated bool `json:"outdated,omitempty"`

	// KnownTo lists the nodes that have lost the candidate role while the CA was dormant.
	KnownTo []LostRole `json:"known_to,omitempty"`

	// IsExposed is set if the CA's keys became known, while it was dormant, to somebody whom no promotion
	// can make a candidate again, such as a removed machine.
	IsExposed bool `json:"exposed,omitempty"`
}

// DormantHolder is a node that had certificates from a CA when the CA became dormant.
type DormantHolder struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`      // the name in the certificates
	Addresses   []netip.Addr   `json:"addresses"` // the addresses in the certificates
	Grants      []string       `json:"grants"`
	Live        []IssuedSpan   `json:"live"`
}

// ListDormant returns the dormant CAs, oldest first. g may be nil. Do not modify the list.
func (g *Grants) ListDormant() []DormantAuthority {
	if g == nil {
		return nil
	}
	return g.Dormant
}

// FindDormant returns the dormant CA with the given name, or nil if there is none.
func (g *Grants) FindDormant(name string) *DormantAuthority {
	i := slices.IndexFunc(g.ListDormant(), func(a DormantAuthority) bool { return a.Name == name })
	if i < 0 {
		return nil
	}
	return &g.Dormant[i]
}

// makeDormant stores a copy of the CA a as a dormant CA, and moves the records of its certificates for
// people there. The caller must own d.Grants, and must remove a from Grants.Authorities. Below
// LevelDormant, makeDormant does nothing.
func (d *draft) makeDormant(a GrantAuthority, isOutdated bool) {
	if d.FeatureLevel < LevelDormant {
		return
	}

	g := d.Grants
	isIssued := func(c PersonCertificate) bool { return c.Authority == a.Name }
	g.Dormant = append(g.Dormant, DormantAuthority{
		GrantAuthority: a,
		Keep:           d.computeKeep(DormantTime),
		People:         selectRecords(g.People, isIssued),
		IsOutdated:     isOutdated,
	})
	g.People = dropRecords(g.People, isIssued)
}

// dropOutdatedAuthority removes the named CA, and the grants that need it, from a recovered state,
// because the nodes show that the CA was dropped after the state was saved. The CA becomes dormant. The
// caller must own d.Grants.
func (d *draft) dropOutdatedAuthority(name string) {
	g := d.Grants
	d.makeDormant(*g.Authority(name), true)
	g.Authorities = dropRecords(g.Authorities, func(a GrantAuthority) bool { return a.Name == name })
	g.catalog = nil

	c := &g.Config
	c.Authorities = dropRecords(c.Authorities, func(other string) bool { return other == name })
	c.Grants = selectRecords(c.Grants, func(grant grants.Grant) bool { return grant.Authority() != name })
	for i := range c.Grants {
		if c.Grants[i].AlsoTrust == name {
			c.Grants[i].AlsoTrust = ""
		}
	}

	c.Renew = maps.Clone(c.Renew)
	delete(c.Renew, name)
	if len(c.Renew) == 0 {
		c.Renew = nil // an empty map decodes as nil
	}
}

// deferRevocation handles the certificates that node had from the named CA under grant i, if the
// command has dropped that CA. It records them in the dormant CA instead of revoking them, and reports
// whether it has done so. before is the state before the command.
func (d *draft) deferRevocation(before *State, authority string, node *Node, i *grants.Item) bool {
	a := d.Grants.FindDormant(authority)
	if a == nil || a.IsOutdated || before.Grants.Authority(authority) == nil {
		return false
	}

	at, isKnown := slices.BinarySearchFunc(a.Holders, node.UUID, func(h DormantHolder, id cluster.NodeID) int { return CompareID(h.Node, id) })
	if !isKnown {
		list := before.GrantsOf(node.UUID)
		a.Holders = slices.Insert(a.Holders, at, DormantHolder{
			Node:        node.UUID,
			Incarnation: node.Incarnation,
			Name:        list.Name,
			Addresses:   list.Addresses,
			Live:        node.Issued.Live,
		})
	}
	a.Holders[at].Grants = append(a.Holders[at].Grants, i.Name)

	if a.Certificates == nil {
		a.Certificates = map[string]*grants.Certificate{}
	}
	a.Certificates[i.Name] = i.Certificate
	return true
}

// exposeDormant records that somebody other than a master candidate knows the keys of all dormant CAs.
// The parameter lost lists the demoted nodes that know them. It is empty if somebody else does.
func (d *draft) exposeDormant(lost []LostRole) {
	if len(d.Grants.ListDormant()) == 0 {
		return
	}

	d.ownGrants()
	for i := range d.Grants.Dormant {
		a := &d.Grants.Dormant[i]
		a.KnownTo = GrantRotation{Lost: dropRecords(a.KnownTo, d.hasRoleAgain)}.WithLoss(lost).Lost
		if len(lost) == 0 || len(a.KnownTo) > maxKnownTo {
			a.IsExposed = true
			a.KnownTo = nil
		}
	}
}

// renewDormant gives each dormant CA a rotation that asks for a new root certificate. It begins when the CA
// returns. The caller must own d.Grants.
func (d *draft) renewDormant(isExposed bool) {
	for i := range d.Grants.Dormant {
		a := &d.Grants.Dormant[i]
		rotation := GrantRotation{Since: d.now}
		if a.Rotation != nil {
			rotation = *a.Rotation
		}
		a.Rotation = new(rotation.WithRequest(GrantRotation{Exposed: isExposed}))
	}
}

// wakeAuthority removes the named CA from the dormant CAs, and returns it for use in Grants.Authorities.
// The CA continues an unfinished rotation, and starts one if a former candidate knows its keys. The
// caller must own d.Grants.
func (d *draft) wakeAuthority(name string) GrantAuthority {
	g := d.Grants
	dormant := *g.FindDormant(name)
	g.Dormant = dropRecords(g.Dormant, func(a DormantAuthority) bool { return a.Name == name })

	g.People = slices.Concat(g.People, dormant.People)
	slices.SortStableFunc(g.People, func(x, y PersonCertificate) int { return x.Issued.Compare(y.Issued) })

	a := dormant.GrantAuthority
	a.LeftBehind = nil
	d.bumpList(&a)

	var rotation GrantRotation
	if a.Rotation != nil {
		rotation = *a.Rotation
		a.Rotation = &rotation
	}
	rotation.Since = d.now // the rotation has not waited while the CA was dormant

	if lost := dropRecords(dormant.KnownTo, d.hasRoleAgain); dormant.IsExposed || len(lost) > 0 {
		rotation = rotation.WithLoss(lost)
		rotation.Lost = dropRecords(rotation.Lost, func(l LostRole) bool { return d.Nodes[l.Node] == nil })
		rotation.Losses++
		a.Rotation = &rotation
		a.Known = true
	}
	return a
}

// followDormant handles what the command means for the CAs that were dormant in the given earlier state.
// If a CA has returned, followDormant revokes the nodes' certificates that the grants do not cover.
func (d *draft) followDormant(before *State) {
	if d.Lock.On && !before.Lock.On {
		// The candidates' disks held the keys without protection.
		d.exposeDormant(nil)
	}

	for _, a := range before.Grants.ListDormant() {
		if d.Grants.Authority(a.Name) == nil {
			continue
		}

		var lost []Revoked
		roots := d.Grants.listIssuingRoots(a.Name)
		for _, h := range a.Holders {
			node := &Node{UUID: h.Node, Incarnation: h.Incarnation, Issued: &Issued{Live: h.Live}}
			for _, grant := range dropRecords(h.Grants, func(grant string) bool { return d.coversCertificates(&a, &h, grant) }) {
				serials := d.listSerials(node, grant)
				d.collectLostGrant(h.Name, grant, serials, roots)
				lost = append(lost, serials...)
			}
		}
		d.revoke(a.Name, lost)
	}
}

// coversCertificates reports whether the node h has the named grant again, from the CA a, and with all
// names, organizations and uses that its certificates have.
func (s *State) coversCertificates(a *DormantAuthority, h *DormantHolder, grant string) bool {
	list := s.GrantsOf(h.Node)
	i := list.Item(grant)
	if i == nil || i.Certificate == nil || list.Incarnation != h.Incarnation || !slices.Contains(s.Grants.issuersOf(i), a.Name) {
		return false
	}

	had := a.Certificates[grant].ListRights(&grants.List{Name: h.Name, Addresses: h.Addresses})
	return len(had.ListTaken(i.Certificate.ListRights(list))) == 0
}

// pruneDormant deletes the dormant CAs whose time has run out, and those beyond the limits.
func (d *draft) pruneDormant() {
	for at := d.findDormantToDelete(); at >= 0; at = d.findDormantToDelete() {
		d.ownGrants()
		d.Grants.Dormant = slices.Concat(d.Grants.Dormant[:at], d.Grants.Dormant[at+1:])
	}
}

// findDormantToDelete returns the index of a dormant CA that must be deleted, or -1. If there are too many
// CAs, it prefers the oldest one that had no valid certificates.
func (s *State) findDormantToDelete() int {
	all := s.Grants.ListDormant()
	revoked := 0
	for _, a := range all {
		revoked += len(a.Revoked)
	}

	switch {
	case len(all) > 0 && s.hasRunOut(all[0].Keep):
		return 0
	case len(all) > maxDormant:
		return max(slices.IndexFunc(all, func(a DormantAuthority) bool { return len(a.Holders)+len(a.People) == 0 && !a.IsOutdated }), 0)
	case len(all) > 1 && revoked > maxDormantRevoked:
		return slices.IndexFunc(all, func(a DormantAuthority) bool { return len(a.Revoked) > 0 })
	}
	return -1
}

// checkDormant validates the dormant CAs in a decoded snapshot.
func (s *State) checkDormant() error {
	for i := range s.Grants.Dormant {
		a := &s.Grants.Dormant[i]
		isUnique := s.Grants.FindDormant(a.Name) == a && s.Grants.Authority(a.Name) == nil
		if s.FeatureLevel < LevelDormant || !isUnique || !a.isWellFormed() {
			return errors.New("a dormant authority is not well formed")
		}
	}
	return nil
}

func (a *DormantAuthority) isWellFormed() bool {
	isBadHolder := func(h DormantHolder) bool {
		issued := Issued{Number: ^uint64(0), Live: h.Live}
		return !issued.valid() || slices.ContainsFunc(h.Grants, func(grant string) bool { return a.Certificates[grant] == nil })
	}
	isBadPerson := func(c PersonCertificate) bool { return !c.isWellFormed() }
	return a.valid() && !slices.ContainsFunc(a.Holders, isBadHolder) && !slices.ContainsFunc(a.People, isBadPerson)
}
