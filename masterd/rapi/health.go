package rapi

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// Assessor is an optional interface of a Backend that assesses the health of the cluster. If the
// Backend does not implement it, the health of the cluster and of its nodes is "unknown".
type Assessor interface {
	AssessHealth(*state.State) *health.Assessment
	// AssessNodes is like AssessHealth, but does not examine CA rotations, services, or which revoked
	// credentials may still work.
	AssessNodes(*state.State) *health.Assessment
	// RecallSessions returns root's SSH connections as the nodes last reported them, and the time
	// of the oldest report. ok is false unless this node is the master.
	RecallSessions(*state.State) (list wire.Sessions, oldest time.Time, ok bool)
}

func (a *api) findAssessor() Assessor {
	if b, ok := a.b.(Assessor); ok {
		return b
	}
	return unknownHealth{a}
}

// unknownHealth is the fallback for a Backend that does not implement Assessor. It uses only the facts
// available to a candidate that is not the master, so it never reports anything as healthy.
type unknownHealth struct{ *api }

func (u unknownHealth) AssessHealth(s *state.State) *health.Assessment { return u.AssessNodes(s) }

func (u unknownHealth) AssessNodes(s *state.State) *health.Assessment {
	f := health.Facts{State: s, Now: u.now()}
	switch err := u.b.Ready(); {
	case err == nil:
		f.Master = u.b.Self()
	case cluster.CodeOf(err) == cluster.CodeNotMaster:
		f.Master = cluster.Name(errorBody(err).Node)
	}
	return health.Assess(f)
}

func (unknownHealth) RecallSessions(*state.State) (list wire.Sessions, oldest time.Time, ok bool) {
	return list, oldest, false
}
