package ops

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
)

// describeGrants returns an event for each grant that c has changed. An event without a target precedes them if
// the CAs have changed, and is the only one if no grant has changed.
func describeGrants(e audit.Event, c Commit, _ state.GrantsChange) (list []audit.Event) {
	before, after := getGrantsConfig(c.Before), getGrantsConfig(c.After)
	was, is := indexGrants(before), indexGrants(after)
	names := slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(is))
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		if reflect.DeepEqual(was[name], is[name]) {
			continue
		}
		if changed := describeGrant(e, name, was[name], is[name]); len(changed.Before)+len(changed.After) > 0 {
			list = append(list, changed)
		}
	}

	e.Before, e.After = DiffFields(indexRenewModes(before), indexRenewModes(after))
	DiffList(&e, "authorities", slices.Sorted(slices.Values(before.Authorities)), slices.Sorted(slices.Values(after.Authorities)))
	if len(list) == 0 || len(e.Before)+len(e.After) > 0 {
		list = slices.Insert(list, 0, e)
	}
	return list
}

// describeGrant returns e with the differences between two versions of a grant. before is nil for a new grant, and
// after is nil for a removed one.
func describeGrant(e audit.Event, name string, before, after *grants.Grant) audit.Event {
	wasFields, was := flattenGrant(before)
	isFields, is := flattenGrant(after)

	e.Target = name
	e.Before, e.After = DiffFields(wasFields, isFields)
	DiffList(&e, "use", was.use, is.use)
	DiffList(&e, "names", was.names, is.names)
	DiffList(&e, "organizations", was.organizations, is.organizations)

	// The change also concerns the people who keep the grant, and a search for a person looks for their selector.
	people := slices.DeleteFunc(slices.Clone(is.to), func(s string) bool { return !strings.HasPrefix(s, grants.ToAdmin) })
	if len(people) > 0 && len(e.Before)+len(e.After) > 0 {
		e.After["people"] = FormatList(people)
	}
	DiffList(&e, "to", was.to, is.to)

	switch {
	case before == nil:
		e.After["grant"] = "added"
	case after == nil:
		e.After["grant"] = "removed"
	}
	return e
}

// grantLists holds the fields of a grant and of its certificate that are lists.
type grantLists struct{ to, use, names, organizations []string }

// flattenGrant returns the fields of g and of its certificate, with the lists apart. g may be nil.
func flattenGrant(g *grants.Grant) (scalars audit.Values, lists grantLists) {
	if g == nil {
		return nil, lists
	}

	scalars = listFields(g)
	lists.to = g.To
	if c := g.Certificate; c != nil {
		maps.Copy(scalars, listFields(c))
		lists = grantLists{to: g.To, use: c.Use, names: c.Names, organizations: c.Organizations}
	}

	for _, name := range []string{"name", "certificate", "to", "use", "names", "organizations"} {
		delete(scalars, name)
	}
	return scalars, lists
}

func getGrantsConfig(s *state.State) grants.Config {
	if s.Grants == nil {
		return grants.Config{}
	}
	return s.Grants.Config
}

func indexGrants(c grants.Config) map[string]*grants.Grant {
	out := map[string]*grants.Grant{}
	for i, g := range c.Grants {
		out[g.Name] = &c.Grants[i]
	}
	return out
}

// indexRenewModes returns the rotation modes of the CAs, each under the name "renew CA".
func indexRenewModes(c grants.Config) audit.Values {
	out := audit.Values{}
	for name, mode := range c.Renew {
		out["renew "+name] = string(mode)
	}
	return out
}
