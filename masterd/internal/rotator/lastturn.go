package rotator

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/rotation"
)

// phaseRecord is what the master remembers of the present phase of an authority.
type phaseRecord struct {
	stage  cluster.Digest
	waited map[cluster.NodeID]time.Duration // when it began
	turns  map[rotation.LastTurn]bool       // that were given
}

// followPhases sets in.WaitedEarlier.
func (d *Driver) followPhases(in *rotation.Input) {
	next := map[string]phaseRecord{}
	in.WaitedEarlier = map[string]map[cluster.NodeID]time.Duration{}
	for _, a := range rotation.ListAuthorities(in.State) {
		if len(in.Waited) == 0 {
			break
		}
		record := d.phases[a.Name]
		if stage := a.DigestStage(); record.stage != stage {
			record = phaseRecord{stage, in.Waited, map[rotation.LastTurn]bool{}}
		}
		next[a.Name] = record
		in.WaitedEarlier[a.Name] = record.waited
	}
	d.phases = next
}

// ClaimLastTurn reports whether a node may restart a unit although it is down on other nodes, because a
// rotation would otherwise cut it off. That is so once in a phase.
func (d *Driver) ClaimLastTurn(node cluster.NodeID, unit string) (ok bool) {
	in := d.observe()
	if in.Waited[node] < rotation.LostPatience {
		return false
	}
	turns := rotation.ListLastTurns(in)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, t := range turns {
		if given := d.phases[t.Authority].turns; t.Node == node && t.Unit == unit && given != nil && !given[t] {
			given[t] = true
			ok = true
		}
	}
	return ok
}
