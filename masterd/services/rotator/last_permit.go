package rotator

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/services/rotation"
)

// phaseRecord is the master's in-memory record of a service CA's current rotation phase.
type phaseRecord struct {
	stage   cluster.Digest
	waited  map[cluster.NodeID]time.Duration // each demoted node's waiting time when the phase began
	permits map[rotation.LastPermit]bool     // blocked restarts that were already allowed in this phase
}

// followPhases starts a new phaseRecord for each CA whose rotation has advanced, and fills
// in.WaitedEarlier from the records.
func (d *Driver) followPhases(in *rotation.Input) {
	next := map[string]phaseRecord{}
	in.WaitedEarlier = map[string]map[cluster.NodeID]time.Duration{}

	for _, a := range rotation.ListAuthorities(in.State) {
		if len(in.Waited) == 0 {
			break
		}

		record := d.phases[a.Name]
		if stage := a.DigestStage(); record.stage != stage {
			record = phaseRecord{stage, in.Waited, map[rotation.LastPermit]bool{}}
		}
		next[a.Name] = record
		in.WaitedEarlier[a.Name] = record.waited
	}

	d.phases = next
}

// ClaimLastPermit reports whether a demoted node may restart unit even though the unit is down on other
// nodes, because a CA rotation would otherwise cut the service off. It grants this exception once per
// rotation phase.
func (d *Driver) ClaimLastPermit(node cluster.NodeID, unit string) (ok bool) {
	in := d.observe()
	if in.Waited[node] < rotation.LostPatience {
		return false
	}

	permits := rotation.ListLastPermits(in)
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, t := range permits {
		if given := d.phases[t.Authority].permits; t.Node == node && t.Unit == unit && given != nil && !given[t] {
			given[t] = true
			ok = true
		}
	}
	return ok
}
