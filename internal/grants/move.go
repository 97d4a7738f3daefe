package grants

import (
	"slices"
)

// Move is what another description does to the trust between grants. Its lists have the sorted names of
// grants whose services accept each other's certificates before the change.
type Move struct {
	// Interrupted ones refuse each other until all have loaded their new files.
	Interrupted []string
	// Separated ones refuse each other for good.
	Separated []string
	// Prepared ones go on accepting each other, if they have loaded their files from before the change.
	Prepared []string
	// From and To are the authorities of the first grant that gets another one.
	From, To string
}

// edit is a grant before and after a change.
type edit struct{ was, is *Grant }

// isNarrowing reports whether the grant gets another issuer, or stops trusting an authority.
func (e edit) isNarrowing() bool {
	return e.was.Authority() != e.is.Authority() || (e.was.AlsoTrust != "" && !e.is.Trusts(e.was.AlsoTrust))
}

// PlanMove compares the grants of two descriptions for which isHeld is true.
func PlanMove(before, after *Config, isHeld func(*Grant) bool) (m Move) {
	var edits []edit
	for i := range before.Grants {
		e := edit{&before.Grants[i], after.Grant(before.Grants[i].Name)}
		if e.is != nil && e.was.Authority() != "" && e.is.Authority() != "" && isHeld(e.is) {
			edits = append(edits, e)
			if m.From == "" && e.was.Authority() != e.is.Authority() {
				m.From, m.To = e.was.Authority(), e.is.Authority()
			}
		}
	}

	if !slices.ContainsFunc(edits, edit.isNarrowing) {
		return m
	}

	for _, own := range edits {
		for _, other := range edits {
			for _, list := range [...]*[]string{m.selectList(own, other), m.selectList(other, own)} {
				if list != nil && (len(*list) == 0 || (*list)[len(*list)-1] != own.is.Name) {
					*list = append(*list, own.is.Name)
				}
			}
		}
	}
	return m
}

// selectList judges the certificates that one grant presents to another. It returns nil if the change
// does not concern them.
func (m *Move) selectList(from, to edit) *[]string {
	was, is := from.was.Authority(), from.is.Authority()
	switch {
	case !from.isNarrowing() && !to.isNarrowing(), !to.was.Trusts(was), !from.was.mayPresentTo(to.was):
		return nil
	case !to.is.Trusts(is):
		return &m.Separated
	case from.is.IsForPeople() || to.is.IsForPeople(): // they must fetch again in any case
		return nil
	case !to.was.Trusts(is) || !to.is.Trusts(was):
		return &m.Interrupted
	}
	return &m.Prepared
}

// mayPresentTo reports whether the uses let the services of two grants connect. A server's grant also
// stands for its clients outside the cluster.
func (g *Grant) mayPresentTo(o *Grant) bool {
	if g.Certificate == nil || o.Certificate == nil {
		return g.Certificate != nil
	}
	has := func(g *Grant, use string) bool { return slices.Contains(g.Certificate.Use, use) }
	return (has(g, UseServer) && (g == o || has(o, UseClient))) || (has(g, UseClient) && has(o, UseServer))
}
