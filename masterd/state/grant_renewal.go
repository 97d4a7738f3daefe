package state

import (
	"slices"

	"rolekey/cluster"
)

// GrantRenewal makes all nodes that have a grant obtain new certificates for it.
type GrantRenewal struct {
	Grant  string `json:"grant"`
	Number uint64 `json:"number"` // sequence number of this renewal of the grant, starting at 1
}

// CountRenewals returns how many renewals have been requested for the named grant. g may be nil.
func (g *Grants) CountRenewals(grant string) uint64 {
	if g != nil {
		if i := slices.IndexFunc(g.Renewals, func(r GrantRenewal) bool { return r.Grant == grant }); i >= 0 {
			return g.Renewals[i].Number
		}
	}
	return 0
}

func (c *GrantRenewal) level() int { return LevelEvidence }

func (c *GrantRenewal) apply(d *draft) error {
	d.ownGrants()
	switch g := d.Grants.Config.Grant(c.Grant); {
	case g == nil:
		return cluster.Errorf(cluster.CodeNotFound, "there is no grant %.80q", c.Grant).WithHint("gnt-cluster grants show prints all")
	case g.Certificate == nil || g.IsForPeople():
		return conflict("grant %s gives no certificates to nodes", g.Name)
	case !d.Grants.Held.IsZero():
		return conflict("since a recovery no certificates are issued").WithHint("gnt-cluster grants status says what to do")
	case c.Number != d.Grants.CountRenewals(g.Name)+1:
		return conflict("grant %s was renewed meanwhile", g.Name)
	}

	d.Grants.Renewals = append(selectRecords(d.Grants.Renewals, func(r GrantRenewal) bool { return r.Grant != c.Grant }), *c)
	d.Grants.catalog = nil
	d.mapMayChange = true
	return nil
}
