package noded

import (
	"sync/atomic"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/noded/sshfiles"
)

// standing holds this node's identity and its current view of the cluster.
type standing struct {
	id     identity.Identity
	keeper *candmap.Keeper
	store  candmap.Store // the storage that keeper uses

	news         task.Bell     // signalled when the view, the beacon or the map's freshness changes
	serial       atomic.Uint64 // change counter, incremented by member.changed
	began        time.Time
	hasBeenFresh atomic.Bool // the map has been fresh at least once since the member started

	announced     atomic.Pointer[candmap.View]      // the latest view that has been announced to the background loops
	entryProgress pending.Progress[<-chan struct{}] // tracks whether followSelf has handled the latest notification
}

// view returns the current map and roster.
func (s *standing) view() *candmap.View { return s.keeper.View() }

// self returns this node's entry in the current roster, or nil if there is none.
func (s *standing) self() *candmap.RosterNode { return s.id.Entry(s.keeper.View()) }

// name returns this node's current name in the cluster.
func (s *standing) name() cluster.Name { return s.id.NameIn(s.keeper.View()) }

// candidate reports whether v's map lists this node as a master candidate.
func (s *standing) candidate(v *candmap.View) bool { return s.id.Candidate(v) }

// trust returns the state of the map's lease, from which the expiry of the keys in authorized_keys is
// computed.
func (s *standing) trust() sshfiles.Trust {
	return sshfiles.Trust{Fresh: s.keeper.Fresh(), Last: s.keeper.Lease().Last()}
}

// trusts reports whether v's map may still be used to authorize logins: either it is fresh, or the
// cluster's policy is best_effort.
func (s *standing) trusts(v *candmap.View) bool {
	return v.Map.Policy == cluster.PolicyBestEffort || s.keeper.Fresh()
}

// readLease returns the duration of the map's lease, or 0 if there is no map. The master calls each
// node three times per lease.
func (m *member) readLease() time.Duration {
	if v := m.view(); v.Map != nil {
		return v.Map.Lease()
	}
	return 0
}

func (m *member) isMaster() bool {
	v := m.view()
	return v.Map != nil && v.Map.Master == m.id.Node
}
