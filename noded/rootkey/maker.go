package rootkey

import (
	"context"
	"sync"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Draft is an SSH key that Prepare has generated in advance, and that Order has not stored yet.
type Draft struct {
	text cluster.Secret
	key  cluster.SSHKey
}

// maker generates keys in the background, one at a time. An RSA key takes seconds, and one of 8192 bits
// up to a minute. An RPC handler must stay cancelable during that time: if a new map revokes the
// caller, this node accepts the map only after the handler has returned. If a call is canceled, the
// next call picks up the key.
type maker struct {
	mu      sync.Mutex
	spec    cluster.SSHKeySpec
	done    chan struct{} // closed when the latest generation finishes; nil before the first
	ready   *Draft        // the generated key, until markTaken or forget clears it
	err     error
	running sync.WaitGroup
}

// make returns a key of the kind spec, and waits for it to be generated if necessary. It returns the
// same key again until markTaken is called.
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

// result returns the outcome of the latest key generation. ok is false if the generation is still
// running or was for a different kind of key. It is also false once the key is in use (see markTaken).
func (m *maker) result(spec cluster.SSHKeySpec) (d *Draft, ok bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spec != spec || m.busy() || (m.ready == nil && m.err == nil) {
		return nil, false, nil
	}
	return m.ready, true, m.err
}

// markTaken records that the key d is in use, so that it is not handed out again.
func (m *maker) markTaken(d *Draft) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d != nil && m.ready == d {
		m.ready = nil
	}
}

// forget discards the generated key that is waiting to be taken, if any.
func (m *maker) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ready = nil
}
