package rotator

import (
	"slices"
	"time"

	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
)

// faultGracePeriod is how long a possibly transient fault must persist before the cluster status shows it.
// Even with the polling delay of longestInterval, a fault appears within a minute.
const faultGracePeriod = 20 * time.Second

// seenFault is a fault that has appeared in every answer from a node since the recorded time.
type seenFault struct {
	restarts.Fault
	since   time.Time
	isShown bool
}

// followFaults takes a node's previously recorded faults and the faults in its latest answer. It
// returns the latest faults, each with the time at which it was first seen. A fault that was already
// recorded keeps its time.
func followFaults(before []seenFault, found []restarts.Fault) (list []seenFault) {
	for _, f := range found {
		seen := seenFault{Fault: f, since: time.Now()}
		if at := slices.IndexFunc(before, func(old seenFault) bool { return old.Fault == f }); at >= 0 {
			seen = before[at]
		}
		seen.isShown = !f.MayBeTransient() || time.Since(seen.since) >= faultGracePeriod
		list = append(list, seen)
	}
	return list
}

// selectShown returns the faults that the status shows.
func selectShown(list []seenFault) []seenFault {
	return slices.DeleteFunc(slices.Clone(list), func(f seenFault) bool { return !f.isShown })
}

// ListFaults returns the known problems with the grants on all online nodes. It does not contact any
// node.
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
