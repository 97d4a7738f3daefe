package sshfiles

import (
	"sync"
	"time"
)

// echoTime is how long after noded's own write of authorized_keys a report of the kernel is taken for the echo of
// that write. It is shorter than an SSH login.
const echoTime = 20 * time.Millisecond

// changeNotifier passes the kernel's reports on to ReconcilerConfig.OnChange. It does not debounce them, because a
// key may be added, used and deleted within a second. But it holds back the echoes of noded's own write, and passes
// them on as one report after echoTime, so that the callback's work does not compete with a revocation.
type changeNotifier struct {
	notify func()

	mu        sync.Mutex
	isWriting bool
	written   time.Time // when the last write ended
	isHolding bool      // a report is held back, and a timer will call release
}

// beginWrite records that noded may be writing authorized_keys until end is called.
func (n *changeNotifier) beginWrite() (end func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isWriting = true

	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.isWriting = false
		n.written = time.Now()
	}
}

// noteEvent handles a report of the kernel.
func (n *changeNotifier) noteEvent() {
	n.mu.Lock()
	defer n.mu.Unlock()

	switch {
	case n.isHolding:
	case n.isWriting || time.Since(n.written) < echoTime:
		n.isHolding = true
		time.AfterFunc(echoTime, n.release)
	default:
		n.notify()
	}
}

func (n *changeNotifier) release() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isHolding = false
	n.notify()
}
