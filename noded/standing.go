package noded

import (
	"sync/atomic"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/pending"
	"rolekey/internal/wake"
	"rolekey/noded/identity"
	"rolekey/noded/sshfiles"
)

// standing is what this node knows of itself and its cluster.
type standing struct {
	id     identity.Identity
	keeper *candmap.Keeper
	store  candmap.Store // the keeper's

	news   wake.Bell     // view, beacon or freshness changed
	serial atomic.Uint64 // of the news
	began  time.Time
	heard  atomic.Bool // the map has been fresh since then

	announced     atomic.Pointer[candmap.View]      // the last view for which news has rung
	entryProgress pending.Progress[<-chan struct{}] // of followSelf, by news
}

// view returns the view in force.
func (s *standing) view() *candmap.View { return s.keeper.View() }

// self returns this node in the roster in force, or nil.
func (s *standing) self() *candmap.RosterNode { return s.id.Entry(s.keeper.View()) }

// name returns what the cluster calls this node.
func (s *standing) name() cluster.Name { return s.id.NameIn(s.keeper.View()) }

// candidate reports whether the map names this node a master candidate.
func (s *standing) candidate(v *candmap.View) bool { return s.id.Candidate(v) }

// trust is what the expiry of authorized keys depends on.
func (s *standing) trust() sshfiles.Trust {
	return sshfiles.Trust{Fresh: s.keeper.Fresh(), Last: s.keeper.Lease().Last()}
}

// trusts reports whether the map still decides about logins.
func (s *standing) trusts(v *candmap.View) bool {
	return v.Map.Policy == cluster.PolicyBestEffort || s.keeper.Fresh()
}

// readLease returns a time in which the master calls a node three times.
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
