package rootkey

import (
	"context"
	"sync"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Draft is a key that was generated before the order for it is carried out.
type Draft struct {
	text cluster.Secret
	key  cluster.SSHKey
}

// maker generates keys in the background, one at a time. An RSA key takes seconds,
// one of 8192 bits up to a minute. A call must not last that long, because a new
// map is accepted only when the calls of revoked peers have ended. If a call ends
// early, the next one finds the key.
type maker struct {
	mu      sync.Mutex
	spec    cluster.SSHKeySpec
	done    chan struct{} // closed once the last key is ready; nil: there was none
	ready   *Draft        // the last key, until it is taken
	err     error
	running sync.WaitGroup
}

// make returns a key of the given kind. It returns the same key again until taken
// is called.
func (m *maker) make(ctx context.Context, spec cluster.SSHKeySpec, node cluster.NodeID) (*Draft, error) {
	for {
		done := m.begin(spec, node)
		select {
		case <-done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if d, ok, err := m.result(spec); ok {
			return d, err
		}
	}
}

// begin starts to generate a key, unless one is being generated or one of this kind
// is ready. The returned channel closes once the key is ready.
func (m *maker) begin(spec cluster.SSHKeySpec, node cluster.NodeID) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.done != nil && (m.busy() || (m.spec == spec && m.ready != nil)) {
		return m.done
	}
	done := make(chan struct{})
	m.spec = spec
	m.done = done
	m.ready = nil
	m.err = nil
	m.running.Go(func() {
		text, key, err := sshkeys.Generate(spec, sshkeys.Comment(node))
		m.mu.Lock()
		defer m.mu.Unlock()
		m.err = err
		if err == nil {
			m.ready = &Draft{text, key}
		}
		close(done)
	})
	return done
}

func (m *maker) busy() bool {
	select {
	case <-m.done:
		return false
	default:
		return true
	}
}

// result returns the last key. ok is false if that is of another kind, or taken.
func (m *maker) result(spec cluster.SSHKeySpec) (d *Draft, ok bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spec != spec || m.busy() || (m.ready == nil && m.err == nil) {
		return nil, false, nil
	}
	return m.ready, true, m.err
}

// markTaken notes that a key is in use, so that nobody else gets it.
func (m *maker) markTaken(d *Draft) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d != nil && m.ready == d {
		m.ready = nil
	}
}

// forget drops a key that is not in use.
func (m *maker) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ready = nil
}
