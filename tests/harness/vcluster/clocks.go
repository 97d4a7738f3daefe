package vcluster

import (
	"sync"
	"time"
	"unsafe"

	"rolekey/candmap"
)

// machineClocks are the wall clock and the boot clock of a node. The time of the bubble is the true
// time. The daemons' timers follow it whatever these clocks show, because a bubble has only one clock.
type machineClocks struct {
	mu     sync.Mutex
	at     time.Time      // the true time of the last reading
	shown  candmap.Clocks // that reading
	drift  float64        // seconds that both gain in a second
	paused bool
}

func newMachineClocks() *machineClocks {
	now := time.Now()
	return &machineClocks{at: now, shown: candmap.Clocks{Wall: now}}
}

// adjust advances the clocks to the present, lets edit change them, and returns what they show.
func (m *machineClocks) adjust(edit func()) candmap.Clocks {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if passed := now.Sub(m.at); !m.paused {
		m.moveBoth(passed + time.Duration(float64(passed)*m.drift))
	}
	m.at = now
	edit()
	return m.shown
}

func (m *machineClocks) moveBoth(by time.Duration) {
	m.shown = candmap.Clocks{Wall: m.shown.Wall.Add(by), Boot: m.shown.Boot + by}
}

// processStart has a monotonic reading, which no time from a bubble has.
var processStart = time.Now()

// addMonotonic returns wall with a monotonic reading, as time.Now does outside of a bubble. So Sub
// and Before between two readings of a node do not see a step of its wall clock, as on a real machine.
// Package time has no function for this; TestNodeClocks checks the layout.
func addMonotonic(wall time.Time, reading time.Duration) time.Time {
	type layout struct {
		_         uint64
		monotonic time.Duration
	}
	t := processStart.Add(wall.Sub(processStart))
	if outOfRange := t == t.Round(0); outOfRange {
		return wall
	}
	(*layout)(unsafe.Pointer(&t)).monotonic = reading
	return t
}

// clocks reads both clocks of the node.
func (n *Node) clocks() candmap.Clocks {
	c := n.clock.adjust(func() {})
	c.Wall = c.Wall.Add(n.Skew)
	if !n.c.opts.realTime {
		c.Wall = addMonotonic(c.Wall, c.Boot)
	}
	return c
}

// readWallClock is time.Now for the node's daemons.
func (n *Node) readWallClock() time.Time { return n.clocks().Wall }

// now returns the date that the node's wall clock shows. It can be compared with that of other nodes.
func (n *Node) now() time.Time { return n.readWallClock().Round(0) }

// ClockOffset returns how far the node's wall clock is ahead of the true time.
func (n *Node) ClockOffset() time.Duration { return time.Until(n.now()) }

// StepClock moves the node's wall clock alone, like date --set.
func (n *Node) StepClock(by time.Duration) {
	n.clock.adjust(func() { n.clock.shown.Wall = n.clock.shown.Wall.Add(by) })
}

// SlewClocks moves both clocks of the node, as a long drift or a gradual correction does. No real
// boot clock goes back; SetDrift and Pause make a node lose time without that.
func (n *Node) SlewClocks(by time.Duration) { n.clock.adjust(func() { n.clock.moveBoth(by) }) }

// SetDrift makes both clocks of the node gain this many seconds in each second, or lose them if
// the rate is negative.
func (n *Node) SetDrift(rate float64) { n.clock.adjust(func() { n.clock.drift = rate }) }

// Pause imitates a virtual machine that is paused: both clocks stand still, and the node's links are
// blocked. After resume, the clocks are behind, and none of these links is blocked.
func (n *Node) Pause() (resume func()) {
	set := func(paused bool) {
		n.clock.adjust(func() { n.clock.paused = paused })
		change := n.c.Net.Unblock
		if paused {
			change = n.c.Net.Block
		}
		for _, other := range n.c.Nodes {
			change(n.Addr, other.Addr)
			change(other.Addr, n.Addr)
		}
	}
	set(true)
	return func() { set(false) }
}

// resetBootClock makes the boot clock begin again.
func (n *Node) resetBootClock() { n.clock.adjust(func() { n.clock.shown.Boot = 0 }) }
