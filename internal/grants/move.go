package grants

import (
	"slices"
)

// Move describes how a change to the grants file, such as moving a grant to another CA, affects
// services that currently accept each other's certificates. Each list holds sorted grant names.
type Move struct {
	// Interrupted lists the grants whose services refuse each other until all have loaded their new
	// files.
	Interrupted []string
	// Separated lists the grants whose services permanently stop accepting each other.
	Separated []string
	// Prepared lists the grants whose services keep accepting each other, provided that they had loaded
	// their latest files before the change.
	Prepared []string
	// From and To are the old and the new CA of the first grant whose CA changes.
	From, To string
}

// edit is a grant before and after a change.
type edit struct{ was, is *Grant }

// isNarrowing reports whether the edit moves the grant to another CA, or makes it stop trusting its
// second CA.
func (e edit) isNarrowing() bool {
	return e.was.Authority() != e.is.Authority() || (e.was.AlsoTrust != "" && !e.is.Trusts(e.was.AlsoTrust))
}

// PlanMove compares an old and a new grants configuration, and works out how the change affects the
// trust between services. It considers only grants that are in use, as reported by isHeld.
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

// selectList determines how a change affects connections between the services of two grants. In these
// connections, the first grant's service presents its certificate to the second grant's service. The
// result points to the list in m for that outcome, or is nil if the connections are not affected.
func (m *Move) selectList(from, to edit) *[]string {
	was, is := from.was.Authority(), from.is.Authority()
	switch {
	case !from.isNarrowing() && !to.isNarrowing(), !to.was.Trusts(was), !from.was.mayPresentTo(to.was):
		return nil
	case !to.is.Trusts(is):
		return &m.Separated
	case from.is.IsForPeople() || to.is.IsForPeople(): // people have to fetch new files in any case
		return nil
	case !to.was.Trusts(is) || !to.is.Trusts(was):
		return &m.Interrupted
	}
	return &m.Prepared
}

// mayPresentTo reports whether a service of grant g could present its certificate to a service of grant
// o. The answer depends on whether the certificates are for TLS servers or clients. If g and o are the
// same server grant, the result is true; o then represents the server's clients outside the cluster.
func (g *Grant) mayPresentTo(o *Grant) bool {
	if g.Certificate == nil || o.Certificate == nil {
		return g.Certificate != nil
	}
	has := func(g *Grant, use string) bool { return slices.Contains(g.Certificate.Use, use) }
	return (has(g, UseServer) && (g == o || has(o, UseClient))) || (has(g, UseClient) && has(o, UseServer))
}
