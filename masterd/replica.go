package masterd

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// A candidate answers queries from its own copy of the replicated state. That copy may be outdated:
// after a restart it is only the newest snapshot, and on a node that is cut off it stops changing.
//
// So all readers go through candidate.known. That method requires the state to be at least as new as
// every map that this node has shown, signed or verified. It also requires recent contact with a
// master. Without such contact, the state is called unconfirmed. Only root, on the local socket, can
// read an unconfirmed state, and the reply is marked as unconfirmed.
const (
	// contactTimeout is how long a candidate may go without contact with a master before it assumes that it is
	// cut off. A shorter gap may just be due to an election or a restart.
	contactTimeout = 5 * time.Second

	// lagLimit is how long a reader waits for the local state to catch up with the newest map. A map
	// can reach this node before the corresponding raft entry does. The entry normally follows within
	// milliseconds.
	lagLimit = 2 * time.Second
)

// memory holds the data that a candidate needs to judge how outdated its copy of the state is.
type memory struct {
	began time.Time
	mu    sync.Mutex
	ahead cluster.Version // the newest map that reached this node before its raft entry
	until time.Time       // when readers stop waiting for the state to catch up with the newest map
	ended <-chan struct{} // closed when this node is no longer a candidate
}

// known returns this node's copy of the state if it is confirmed, which means that it includes
// everything that the cluster is known to have committed. Otherwise it returns an error.
func (m *candidate) known() (*state.State, error) {
	if !m.node.Resumed() {
		return nil, m.unsure("it has not learned since its start what was decided meanwhile")
	}
	// Read the map version only once, so that a map that arrives during this call does not make the
	// state look outdated.
	at := m.newestMap()
	if err := m.behind(m.following(at), at); err != nil {
		return nil, err
	}
	if time.Since(m.node.Heard()) > contactTimeout {
		return nil, m.unsure("the cluster may have decided something since")
	}
	return m.node.State(), nil
}

// latest returns the newest state on this node, even if it is not known to be up to date. It is meant
// for an administrator who repairs a cluster. The state may include log entries that were never
// committed.
func (m *candidate) latest() (*state.State, error) {
	s := m.node.State()
	if !m.node.Resumed() {
		s = m.replayed()
	}
	return s, m.behind(s, m.newestMap())
}

// newestMap returns the version of the newest map that this node has verified or signed.
func (m *candidate) newestMap() cluster.Version {
	at := m.keeper.View().At()
	if signed := m.signer.Newest(); signed.Newer(at) {
		return signed
	}
	return at
}

// following waits up to lagLimit for the local state to reach the given map version. It returns the
// state even after a timeout.
func (m *candidate) following(at cluster.Version) *state.State {
	return follow(m.node, at, m.lag(at), m.memory.ended)
}

// follow waits until the node's state has reached the given map version, and returns the state. It
// gives up and returns an older state when the given duration has passed. It also gives up when the
// channel is closed, which means that no more updates will arrive.
func follow(node interface {
	Watch() <-chan struct{}
	State() *state.State
}, at cluster.Version, lag time.Duration, ended <-chan struct{},
) *state.State {
	limit := time.NewTimer(lag)
	defer limit.Stop()

	for {
		changed := node.Watch()
		s := node.State()
		if !at.Newer(s.Head().Version) {
			return s
		}

		select {
		case <-changed:
		case <-limit.C:
			return s
		case <-ended:
			return s
		}
	}
}

// lag returns how much longer a reader may wait for the state to reach the given map version. All
// readers share one deadline per version, so on a node that is cut off only the first readers wait.
func (m *candidate) lag(at cluster.Version) time.Duration {
	m.memory.mu.Lock()
	defer m.memory.mu.Unlock()
	if at != m.memory.ahead && at.Newer(m.node.State().Head().Version) {
		m.memory.ahead = at
		m.memory.until = time.Now().Add(lagLimit)
	}
	return time.Until(m.memory.until)
}

// behind returns an error if the state s is empty, or older than the given map version. Such a state
// must not be shown to any caller.
func (m *candidate) behind(s *state.State, at cluster.Version) error {
	switch {
	case s == nil || !s.Founded():
		return m.explainVacancy(cluster.Errorf(cluster.CodeUnavailable, "this candidate has not received the cluster's state yet").
			WithHint("try again in a moment"))
	case at.Newer(s.Head().Version):
		return m.unsure("this node holds map " + at.String() + ", and its state ends at map " + s.Head().Version.String())
	}
	return nil
}

// unsure returns the error for a state that may be outdated, with the given reason in its message. The
// code is CodeUnavailable if a retry may soon succeed, and CodeNoQuorum if this node has lost contact
// with the master.
func (m *candidate) unsure(why string) error {
	if m.isMasterExpected() {
		return m.explainVacancy(cluster.Errorf(cluster.CodeUnavailable, "this candidate is catching up with the cluster: %s", why).
			WithHint("try again in a moment"))
	}
	return m.explainVacancy(cluster.Errorf(cluster.CodeNoQuorum, "this candidate has heard from no master for %s: %s", m.age().Round(time.Second), why).
		WithHint("ask another candidate; if none has a master, start any voter that is down, or see gnt-cluster recover --help"))
}

// isMasterExpected reports whether raft has a leader, or is likely to have one soon because this node
// has only just lost contact or started.
func (m *candidate) isMasterExpected() bool {
	return m.node.Leader() != "" || time.Since(m.node.Heard()) < contactTimeout || time.Since(m.memory.began) < contactTimeout
}

// age returns the time since this node's last contact with a master. If there has been none since the
// candidate started, it returns the age of the newest beacon, but at least the time since that start.
func (m *candidate) age() time.Duration {
	if at := m.node.Heard(); !at.IsZero() {
		return time.Since(at)
	}
	return max(m.keeper.Lease().Age(m.d.cfg.Clocks()), time.Since(m.memory.began))
}

// replayed rebuilds the state from raft's snapshot and log on disk. It returns nil if they cannot be
// read. Call it only while there is no leader, so that the log is not written at the same time.
func (m *candidate) replayed() *state.State {
	s, _, err := consensus.Replay(m.store, m.snaps)
	if err != nil {
		m.log.Warn("the log cannot be read while nobody leads", zap.Error(err))
		return nil
	}
	return s
}

// unconfirmedBackend is a RAPI backend that serves a fixed state, which may be outdated. Root's local requests
// use it when this node cannot confirm that its state is current.
type unconfirmedBackend struct {
	*Daemon
	state *state.State
}

// State implements rapi.Backend.
func (o unconfirmedBackend) State() (*state.State, error) { return o.state, nil }

// rootAPI returns the RAPI handler for the local socket. A GET request with wire.UnconfirmedHeader is
// answered even if this node's state may be outdated. In that case the reply has the same header, with
// the state's age in seconds.
func (d *Daemon) rootAPI() http.Handler {
	api := rapi.New(d, d.cfg.Now)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header.Get(wire.UnconfirmedHeader) != "" {
			if s, age, locked := d.unconfirmed(); s != nil {
				w.Header().Set(wire.UnconfirmedHeader, strconv.Itoa(int(age.Seconds())))
				w.Header()[wire.LockedHeader] = locked
				rapi.New(unconfirmedBackend{d, s}, d.cfg.Now).ServeHTTP(w, r)
				return
			}
		}
		api.ServeHTTP(w, r)
	})
}

// unconfirmed is for a node that has lost contact with the master. It returns the newest local state,
// its age, and the voters that are waiting to be unlocked. s is nil if the state is known to be
// current, is expected to be so soon, or is older than a map that this node has seen.
func (d *Daemon) unconfirmed() (s *state.State, age time.Duration, locked []string) {
	m, err := d.running()
	if err != nil {
		return nil, 0, nil
	}
	if _, err := m.known(); cluster.CodeOf(err) != cluster.CodeNoQuorum {
		return nil, 0, nil
	}
	if s, err = m.latest(); err != nil {
		return nil, 0, nil
	}
	return s, m.age(), m.locked()
}
