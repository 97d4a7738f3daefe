package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// trialScript is a way in on a node, and events that do not close it.
type trialScript struct {
	way    plantedWay
	node   int
	events []trialEvent
}

type trialEvent struct {
	kind trialKind
	node int // for the kinds in nodeKinds
}

type trialKind string

const (
	plantWay         trialKind = "plant the way"
	revoke           trialKind = "revoke" // removes the person, also repeatedly, or demotes the machine
	revokeAsJSON     trialKind = "revoke with --json"
	revokeOnTerminal trialKind = "revoke on a terminal"
	expire           trialKind = "the holder expires"
	grantAgain       trialKind = "the holder returns" // a person brings a second key
	grantOtherKey    trialKind = "the holder returns with only a new key"
	removeOther      trialKind = "another person is removed"
	returnOther      trialKind = "another person is removed and returns"
	expireOther      trialKind = "another person expires"
	askNodes         trialKind = "remaining"
	failOver         trialKind = "failover"
	bringBack        trialKind = "the absent node returns"

	restartNoded   trialKind = "restart noded"
	restartMasterd trialKind = "restart masterd"
	stopNode       trialKind = "stop both daemons" // sshd goes on
	setOffline     trialKind = "set offline"
	removeNode     trialKind = "remove"
	replaceNode    trialKind = "add again on the spare machine" // only the regular node

	// restartAndRemove leaves the master little time for a routine report in between. It is not random.
	restartAndRemove trialKind = "restart the way's noded, and remove another person at once"
)

var (
	revokingKinds = []trialKind{revoke, revokeAsJSON, revokeOnTerminal, expire}
	nodeKinds     = []trialKind{restartNoded, restartMasterd, stopNode, setOffline, removeNode, replaceNode}

	// randomKinds has a kind more than once to make it more frequent.
	randomKinds = slices.Concat(revokingKinds, nodeKinds, []trialKind{
		grantAgain, grantOtherKey, removeOther, removeOther, returnOther, expireOther,
		askNodes, askNodes, failOver, failOver, bringBack, bringBack, restartNoded, stopNode,
	})
)

func (e trialEvent) String() string {
	if slices.Contains(nodeKinds, e.kind) {
		return fmt.Sprintf("%s: node%d", e.kind, e.node+1)
	}
	return string(e.kind)
}

// newTrialScript returns a script whose events are all about the way's node.
func newTrialScript(way plantedWay, node int, kinds ...trialKind) trialScript {
	script := trialScript{way: way, node: node}
	for _, kind := range kinds {
		script.events = append(script.events, trialEvent{kind, node})
	}
	return script
}

// applyEvent returns the absence after an event.
func (a absence) applyEvent(e trialEvent) absence {
	switch e.kind {
	case stopNode:
		a.node, a.down = e.node, true
	case setOffline:
		a.node, a.offline = e.node, true
	case removeNode:
		a.node, a.removed = e.node, true
	case replaceNode:
		a.node, a.removed = e.node, true
		a.replaced = true
	case bringBack:
		return absence{}
	}
	return a
}

// scriptDraft is a random script, and the state that its events lead to.
type scriptDraft struct {
	trialScript
	dice    *rand.Rand
	absent  absence
	revoked bool
}

// drawTrialScript plants a way before or after the revocation, and then adds a number of random events.
func drawTrialScript(dice *rand.Rand, way plantedWay, length int) trialScript {
	d := &scriptDraft{trialScript: trialScript{way: way, node: dice.IntN(regular + 1)}, dice: dice}
	if way.ofMachine {
		d.node = dice.IntN(regular)
	}

	switch dice.IntN(5) {
	case 0:
		d.addEvent(revokingKinds...)
		d.addEvent(plantWay)
		d.addEvent(askNodes)
	case 1:
		d.addEvent(revokingKinds...)
		d.addEvent(grantAgain)
		d.addEvent(plantWay)
	case 2:
		d.addEvent(plantWay)
		d.addEvent(nodeKinds...)
	default:
		d.addEvent(plantWay)
	}

	// Nothing is judged while the holder has access, so that time is short.
	for added := 0; added < length || !d.revoked; {
		if d.revoked {
			d.addEvent(randomKinds...)
			added++
		} else {
			d.addEvent(revokingKinds...)
		}
	}
	return d.trialScript
}

// addEvent adds a possible event of one of the kinds, mostly about the way's node.
func (d *scriptDraft) addEvent(kinds ...trialKind) {
	for {
		e := trialEvent{pick(d.dice, kinds), pick(d.dice, []int{d.node, d.node, d.dice.IntN(regular + 1)})}
		if !d.isPossible(e) {
			continue
		}

		d.events = append(d.events, e)
		d.absent = d.absent.applyEvent(e)
		d.revoked = slices.Contains(revokingKinds, e.kind) || (d.revoked && e.kind != grantAgain)
		return
	}
}

func (d *scriptDraft) isPossible(e trialEvent) bool {
	isPerson := !d.way.ofMachine
	switch e.kind {
	case revoke, revokeAsJSON, revokeOnTerminal:
		return isPerson || !d.revoked
	case expire:
		return isPerson && !d.revoked
	case grantAgain:
		return isPerson || !d.absent.includes(regular)
	case grantOtherKey:
		return isPerson
	case bringBack:
		return d.absent.exists() && !d.absent.removed
	case restartNoded, restartMasterd:
		return !d.absent.includes(e.node) || !d.absent.down
	case replaceNode:
		return e.node == regular && d.isPossible(trialEvent{removeNode, e.node})
	case stopNode, setOffline, removeNode:
		isOnlyAbsence := !d.absent.exists() || d.absent.node == e.node
		isNew := !d.absent.removed && d.absent.applyEvent(e) != d.absent
		hitsHolderEarly := d.way.ofMachine && e.node == regular && !d.revoked
		return isOnlyAbsence && isNew && !hitsHolderEarly
	}
	return true
}
