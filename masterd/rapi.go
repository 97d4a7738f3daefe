package masterd

import (
	"context"
	"sync"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
)

// serveRAPI serves the remote API over HTTPS.
func (m *candidate) serveRAPI(ctx context.Context) error {
	cfg := &m.d.cfg
	logins := rapi.NewLogins(m.forLogins, cfg.Now)
	return runRAPIServer(ctx, rapiServerConfig{
		Handler:       m.d.activity.trackRequests(rapi.NewRemote(m.d, cfg.Now, logins.Identify, m.d.audit.Write)),
		Self:          m.self,
		Raft:          m.node,
		Known:         m.forCertificate(),
		Addresses:     cfg.Addresses,
		Listen:        cfg.listen,
		ListenAway:    cfg.ListenAway,
		Now:           cfg.Now,
		IsClockAgreed: m.IsClockAgreed,
		Log:           m.log,
	})
}

// forLogins returns the state against which logins to the remote API are checked. A candidate that is
// cut off may have missed the removal of a user. So under the strict policy, forLogins returns an error
// once the map is stale, just as the RPC server then refuses callers (see candmap/README.rst).
func (m *candidate) forLogins() (*state.State, error) {
	if v := m.keeper.View(); !m.keeper.Fresh() && v.Map != nil && v.Map.Policy == cluster.PolicyStrict {
		return nil, cluster.Errorf(cluster.CodeMapStale,
			"this candidate has heard nothing from the cluster in time, and does not know who may use the remote API").
			WithHint("use the master or another candidate; on this node, root can use the local socket")
	}
	return m.d.State()
}

// forCertificate returns a function that supplies the state from which the remote API's TLS certificate
// is made. An outdated state is accepted here: a candidate that has lost contact with the cluster still
// needs TLS to report that problem to its callers.
func (m *candidate) forCertificate() func() (*state.State, error) {
	replayed := sync.OnceValue(m.replayed)
	return func() (*state.State, error) {
		s := m.node.State()
		if !s.Founded() && !m.isMasterExpected() {
			s = replayed()
		}
		if s == nil || !s.Founded() {
			return nil, errStarting
		}
		return s, nil
	}
}
