package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Events about scopes. Those about nodes may come over the remote API.
const (
	SetScope      EventKind = "admin modify --on"
	AddTag        EventKind = "gnt-node add-tags"
	RemoveTag     EventKind = "gnt-node remove-tags"
	Isolate       EventKind = "gnt-node modify --master-capable=no"
	MakeCapable   EventKind = "gnt-node modify --master-capable=yes"
	Promote       EventKind = "gnt-node modify --master-candidate=yes"
	ScopedSession EventKind = "open sessions of a scoped person"
)

// scopeNodes is the size of the cluster of a script with scopes. It has two nodes beside the pool.
const scopeNodes = scriptPool + 2

var (
	scopedPeople = []string{"dana", "eli"}
	scopeTags    = []string{"db", "web"}
)

var scopeWeights = []eventWeight{
	{SetScope, 6},
	{AddTag, 8},
	{RemoveTag, 6},
	{Isolate, 5},
	{MakeCapable, 3},
	{Promote, 2},
	{ScopedSession, 3},
	{Add, 2},
	{Remove, 2},
	{Break, 6},
	{SetOffline, 2},
	{Mend, 4},
	{SortKeys, 1},
	{Demote, 1},
	{Failover, 2},
	{RecoverMinority, 1},
	{RecoverMajority, 1},
	{RestoreBackup, 1},
	{RestoreWithMaps, 1},
}

// NewScopeScript returns random events about scoped people. It begins with one node in the scope of each.
func NewScopeScript(p *Plan, length int) Script {
	dice, s := p.dice(actorEvents), Script{Random: true, Scopes: true}
	for i, name := range scopedPeople {
		s.Events = append(s.Events,
			Event{Kind: Isolate, Node: scriptPool + i}, Event{Kind: AddTag, Node: scriptPool + i, Tag: scopeTags[i]},
			Event{Kind: SetScope, Person: name, On: []string{"tag:" + scopeTags[i]}})
	}
	for range length {
		e := chooseScopeEvent(dice, p.Nodes)
		e.Fault = p.varyFault(e.Fault)
		s.Events = append(s.Events, e)
	}
	return s
}

// chooseScopeEvent prefers the nodes that begin in a scope.
func chooseScopeEvent(dice *rand.Rand, nodes int) Event {
	e := Event{Kind: chooseKind(dice, scopeWeights), Person: pick(dice, scopedPeople), Node: max(dice.IntN(nodes), dice.IntN(nodes))}
	switch e.Kind {
	case Break:
		e.Fault = pick(dice, lastingFaults)
	case AddTag, RemoveTag:
		e.Tag, e.Remote = pick(dice, scopeTags), dice.IntN(3) == 0
	case Isolate, MakeCapable, Promote:
		e.Remote = dice.IntN(3) == 0
	case SetScope:
		e.On = chooseSelectors(dice, nodes)
	case RecoverMinority, RecoverMajority, RestoreBackup, RestoreWithMaps:
		if dice.IntN(2) == 0 {
			e.On = chooseSelectors(dice, nodes)
		}
	}
	return e
}

func chooseSelectors(dice *rand.Rand, nodes int) []string {
	all := []string{"tag:" + scopeTags[0], "tag:" + scopeTags[1], fmt.Sprint("node:node", 1+max(dice.IntN(nodes), dice.IntN(nodes)))}
	return slices.Compact([]string{pick(dice, all), pick(dice, all)})
}
