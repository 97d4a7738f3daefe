package noded

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/sshkeys"
)

// auditPeople writes a line for each person whom a new map adds, removes or changes on this
// node. The first map of a node adds everybody.
func (m *member) auditPeople(ctx context.Context, old, next *candmap.View) {
	for _, e := range comparePeople(describePeople(old, m.id.Node), describePeople(next, m.id.Node)) {
		caller := audit.CallerOf(ctx)
		caller.Person = e.Target
		e.Caller, e.Version = caller, next.At()
		m.audit.Write(e)
	}
}

// comparePeople returns the events that lead from one list of people to another, sorted by name.
func comparePeople(old, next map[string]audit.Values) (events []audit.Event) {
	all := maps.Clone(old)
	maps.Copy(all, next)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e := audit.Event{Act: audit.PersonChanged, Op: "changed", Target: name, Before: old[name], After: next[name]}
		switch {
		case maps.Equal(e.Before, e.After):
			continue
		case e.Before == nil:
			e.Op = "added"
		case e.After == nil:
			e.Op = "removed"
		}
		events = append(events, e)
	}
	return events
}

// describePeople returns what a map says about each person who logs in to a node, by name.
func describePeople(v *candmap.View, node cluster.NodeID) map[string]audit.Values {
	people := map[string]audit.Values{}
	if v.Map != nil {
		for _, p := range v.Map.ListPeopleOn(node) {
			people[p.Name] = describePerson(p)
			if v.Map.Person(p.Name) == nil {
				people[p.Name]["scoped"] = "yes"
			}
		}
	}
	return people
}

// describePerson gives each key a value of its own, because the audit log cuts long values.
func describePerson(p candmap.Person) audit.Values {
	values := audit.Values{}
	for i, k := range p.SSH {
		values[fmt.Sprintf("key%d", i+1)] = sshkeys.Fingerprint(k)
		if options := p.Options.Find(k).String(); options != "" {
			values[fmt.Sprintf("key%d_options", i+1)] = options
		}
	}
	if len(p.From) > 0 {
		values["from"] = strings.ReplaceAll(strings.Trim(fmt.Sprint(p.From), "[]"), " ", ",")
	}
	if !p.Until.IsZero() {
		values["until"] = p.Until.UTC().Format(time.RFC3339)
	}
	return values
}
