package rapitest

import (
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

var _ rapi.Assessor = (*Backend)(nil)

// AssessHealth implements rapi.Assessor. It returns the same result as AssessNodes, so this fake never
// reports revoked credentials that still work.
func (b *Backend) AssessHealth(s *state.State) *health.Assessment { return b.AssessNodes(s) }

// AssessNodes implements rapi.Assessor. It bases the assessment on the node statuses and errors that
// the test has set with Confirm and Fail.
func (b *Backend) AssessNodes(s *state.State) *health.Assessment {
	f := health.Facts{State: s, Now: b.Now(), Contacts: map[cluster.NodeID]health.Contact{}}
	if err := b.Ready(); err == nil {
		f.Leads, f.Master = true, b.Self()
	} else if e, ok := errors.AsType[*cluster.Error](err); ok && e.Code == cluster.CodeNotMaster {
		f.Master = cluster.Name(e.Node)
	}

	for _, n := range b.Nodes() {
		f.Contacts[n.Node] = health.Contact{
			Failed: !n.Reachable && (n.Problem != "" || !n.Version.IsZero()), Error: n.Problem,
			Version: n.Version, Enforced: n.Version, Fresh: n.Fresh, Locked: n.Locked, Masterd: health.MasterdWorks,
		}
	}

	return health.Assess(f)
}

// RecallSessions implements rapi.Assessor. It always returns ok == false, as if no node had reported
// its SSH sessions.
func (b *Backend) RecallSessions(*state.State) (list wire.Sessions, oldest time.Time, ok bool) {
	return list, oldest, false
}
