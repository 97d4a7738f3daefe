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

// A candidate answers from its copy of the replicated state. That copy may be old: after
// a start it is the newest snapshot, and on a node that is cut off it does not change.
// So all readers use known, which refuses a state that may be older than a map that this
// node has shown, signed or verified. Only root can read an unconfirmed state, and is
// told that it is one.
const (
	// silence is how long a candidate hears from no master before it assumes that it has
	// lost the others. Until then there may be an election, or a start.
	silence = 5 * time.Second
	// lagLimit is how long a reader waits if a map arrived before the state that it was
	// made from. That normally takes milliseconds.
	lagLimit = 2 * time.Second
)

// memory is what a candidate needs to judge how old its state is.
type memory struct {
	began time.Time
	mu    sync.Mutex
	ahead cluster.Version // the newest map that readers had to wait for
	until time.Time       // when they stop waiting for it
	ended <-chan struct{} // closed when this node is no longer a candidate
}

// known returns the state if it is confirmed: it holds all that the cluster is known to
// have decided.
func (m *candidate) known() (*state.State, error) {
	if !m.node.Resumed() {
		return nil, m.unsure("it has not learned since its start what was decided meanwhile")
	}
	at := m.newestMap() // once: a map that arrives after the state was read does not make that old
	if err := m.behind(m.following(at), at); err != nil {
		return nil, err
	}
	if time.Since(m.node.Heard()) > silence {
		return nil, m.unsure("the cluster may have decided something since")
	}
	return m.node.State(), nil
}

// latest returns the newest state on this node, confirmed or not, for root who repairs a
// cluster. It may contain entries that were never committed.
func (m *candidate) latest() (*state.State, error) {
	s := m.node.State()
	if !m.node.Resumed() {
		s = m.replayed()
	}
	return s, m.behind(s, m.newestMap())
}

// newestMap is the newest map that this node has verified or signed.
func (m *candidate) newestMap() cluster.Version {
	at := m.keeper.View().At()
	if signed := m.signer.Newest(); signed.Newer(at) {
		return signed
	}
	return at
}

// following returns the state, after it has waited a moment for the one that this map
// was made from.
func (m *candidate) following(at cluster.Version) *state.State {
	return follow(m.node, at, m.lag(at), m.memory.ended)
}

// follow waits for the state of a map, but not after ended is closed: then none will come.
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

// lag returns how much longer a reader waits for the state of a map. All readers share
// one limit, so that on a node that is cut off only the first ones wait.
func (m *candidate) lag(at cluster.Version) time.Duration {
	m.memory.mu.Lock()
	defer m.memory.mu.Unlock()
	if at != m.memory.ahead && at.Newer(m.node.State().Head().Version) {
		m.memory.ahead = at
		m.memory.until = time.Now().Add(lagLimit)
	}
	return time.Until(m.memory.until)
}

// behind returns an error if a state is older than the map at, or empty. Nobody may
// see such a state.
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

// unsure returns the error for a state that may be old. Its code tells whether to try
// again in a moment, or that this node has lost the others.
func (m *candidate) unsure(why string) error {
	if m.isMasterExpected() {
		return m.explainVacancy(cluster.Errorf(cluster.CodeUnavailable, "this candidate is catching up with the cluster: %s", why).
			WithHint("try again in a moment"))
	}
	return m.explainVacancy(cluster.Errorf(cluster.CodeNoQuorum, "this candidate has heard from no master for %s: %s", m.age().Round(time.Second), why).
		WithHint("ask another candidate; if none has a master, start any voter that is down, or see gnt-cluster recover --help"))
}

// isMasterExpected reports whether there is a master, or may be one in a moment.
func (m *candidate) isMasterExpected() bool {
	return m.node.Leader() != "" || time.Since(m.node.Heard()) < silence || time.Since(m.memory.began) < silence
}

// age is how long ago this node heard from a master or, if it has heard from none since
// the start, how old the newest beacon is.
func (m *candidate) age() time.Duration {
	if at := m.node.Heard(); !at.IsZero() {
		return time.Since(at)
	}
	return max(m.keeper.Lease().Age(m.d.cfg.Clocks()), time.Since(m.memory.began))
}

// replayed returns the state that snapshot and log yield, or nil if they cannot be read.
// Call it only while there is no leader, so that nothing is written to the log.
func (m *candidate) replayed() *state.State {
	s, _, err := consensus.Replay(m.store, m.snaps)
	if err != nil {
		m.log.Warn("the log cannot be read while nobody leads", zap.Error(err))
		return nil
	}
	return s
}

// memories is the backend that root uses while the state is not confirmed.
type memories struct {
	*Daemon
	state *state.State
}

// State implements rapi.Backend.
func (o memories) State() (*state.State, error) { return o.state, nil }

// rootAPI serves RAPI on the socket. Clients that ask for it with a header also get an
// unconfirmed state. The answer then has the same header with its age.
func (d *Daemon) rootAPI() http.Handler {
	api := rapi.New(d, d.cfg.Now)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header.Get(wire.UnconfirmedHeader) != "" {
			if s, age, locked := d.unconfirmed(); s != nil {
				w.Header().Set(wire.UnconfirmedHeader, strconv.Itoa(int(age.Seconds())))
				w.Header()[wire.LockedHeader] = locked
				rapi.New(memories{d, s}, d.cfg.Now).ServeHTTP(w, r)
				return
			}
		}
		api.ServeHTTP(w, r)
	})
}

// unconfirmed returns the newest state on this node, its age, and the voters that somebody must
// unlock. It returns nil if the state is confirmed, will be in a moment, or is older than a map
// that this node knows.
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
