package rotator

import (
	"slices"
	"time"

	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
)

// faultPatience is how long a fault that may be transient must last until the status shows it. Together
// with longestInterval it stays below a minute.
const faultPatience = 20 * time.Second

// seenFault is a fault that all answers of a node have had since some time.
type seenFault struct {
	restarts.Fault
	since   time.Time
	isShown bool
}

// followFaults dates the faults of a node's latest answer by those of the answer before.
func followFaults(before []seenFault, found []restarts.Fault) (list []seenFault) {
	for _, f := range found {
		seen := seenFault{Fault: f, since: time.Now()}
		if at := slices.IndexFunc(before, func(old seenFault) bool { return old.Fault == f }); at >= 0 {
			seen = before[at]
		}
		seen.isShown = !f.MayBeTransient() || time.Since(seen.since) >= faultPatience
		list = append(list, seen)
	}
	return list
}

// selectShown returns the faults that the status shows.
func selectShown(list []seenFault) []seenFault {
	return slices.DeleteFunc(slices.Clone(list), func(f seenFault) bool { return !f.isShown })
}

// ListFaults returns the faults of the grants on all online nodes. It asks no node.
func (d *Driver) ListFaults(s *state.State) (list []restarts.Fault) {
	if s.Grants == nil {
		return nil
	}

	for _, n := range s.SortedNodes() {
		if n.Flags.Offline {
			continue
		}
		for _, f := range selectShown(d.findObservation(n.UUID).faults) {
			list = append(list, f.Fault)
		}
	}
	return list
}
