package chaos

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// EventKind names what happens in an Event.
type EventKind string

// Events about people.
const (
	Add             EventKind = "admin add"    // with new keys; earlier ones are revoked
	Remove          EventKind = "admin remove" // also of somebody who was removed
	RemoveUnmanaged EventKind = "admin remove --unmanaged-too"
	CopyKey         EventKind = "key in an unmanaged line"
	Deny            EventKind = "noded deny" // and --undo
	Dismiss         EventKind = "dismissal of an entry"
	OpenSession     EventKind = "open session"
	Share           EventKind = "idle shared connection"
	ShareTogether   EventKind = "idle shared connections of all, at the same moment"
	ShareLater      EventKind = "idle shared connection, and later those of the colleagues"
)

// Events about nodes.
const (
	Break      EventKind = "fault" // it lasts until Mend
	SetOffline EventKind = "offline flag"
	Mend       EventKind = "repair" // ends the faults of a node, unlocks it, and sets it online
	SortKeys   EventKind = "sort -u"
	Demote     EventKind = "demotion"
	Failover   EventKind = "failover"
	Autolock   EventKind = "autolock"
	RemoveNode EventKind = "gnt-node remove" // not in random scripts: the machine does not join again
)

// Events in which a person is removed, and the cluster then continues from an older state.
const (
	RecoverMinority EventKind = "recover on the minority side"
	RecoverMajority EventKind = "recover after the loss of the majority"
	RestoreBackup   EventKind = "restore"
	RestoreWithMaps EventKind = "restore --maps"
)

// Event is one step of a Script.
type Event struct {
	Kind   EventKind
	Person string
	Node   int // its number; events that need a candidate take the next one
	Fault  FaultKind
	Tag    string
	On     []string // the new scope of the person; in a recovery or restore, it replaces the removal
	Remote bool     // by a user of the remote API
}

// String names the event, its person and its node.
func (e Event) String() string {
	text := fmt.Sprintf("%s: %s %s node%d %s %s", e.Kind, e.Fault, e.Person, e.Node+1, e.Tag, strings.Join(e.On, ","))
	if e.Remote {
		text += " over RAPI"
	}
	return strings.Join(strings.Fields(text), " ")
}

// Script is a sequence of events. After each, the list of remaining access is read and the revoked
// credentials are tried.
type Script struct {
	Events []Event
	// Random events may be impossible when their turn comes. Those of other scripts must succeed.
	Random bool
	Scopes bool // it has events about scopes
}

// The size of the cluster of a Script. The first nodes begin as its candidates.
const (
	scriptNodes = 4
	scriptPool  = 3
)

// eventWeight says how often a kind of event happens, compared with the others.
type eventWeight struct {
	kind   EventKind
	weight int
}

var eventWeights = []eventWeight{
	{Add, 5},
	{Remove, 10},
	{RemoveUnmanaged, 2},
	{CopyKey, 4},
	{OpenSession, 3},
	{Share, 1},
	{ShareTogether, 3},
	{ShareLater, 1},
	{Break, 8},
	{SetOffline, 3},
	{Mend, 6},
	{SortKeys, 4},
	{Demote, 2},
	{Failover, 2},
	{Deny, 2},
	{Dismiss, 2},
	{RecoverMinority, 1},
	{RecoverMajority, 1},
	{RestoreBackup, 1},
	{RestoreWithMaps, 1},
}

// lastingFaults are the faults of Break. With autolock, a reboot leaves a candidate locked.
var lastingFaults = []FaultKind{Cut, Cut, KillNoded, Kill, Reboot, Reboot, KeysReadOnly, KeysReadOnly, Full}

// NewScript returns random events. Half of the scripts use autolock.
func NewScript(p *Plan, length int) Script {
	dice, s := p.dice(actorEvents), Script{Random: true}
	if dice.IntN(2) == 0 {
		s.Events = append(s.Events, Event{Kind: Autolock})
	}
	for range length {
		e := Event{Kind: chooseKind(dice, eventWeights), Person: pick(dice, people), Node: dice.IntN(p.Nodes)}
		if e.Kind == Break {
			e.Fault = p.varyFault(pick(dice, lastingFaults))
		}
		s.Events = append(s.Events, e)
	}
	return s
}

func chooseKind(dice *rand.Rand, weights []eventWeight) EventKind {
	var kinds []EventKind
	for _, w := range weights {
		for range w.weight {
			kinds = append(kinds, w.kind)
		}
	}
	return pick(dice, kinds)
}
