package sshfiles

import (
	"sync"
	"time"
)

// echoTime is how long after noded's own write of authorized_keys the kernel may still report that write.
const echoTime = 50 * time.Millisecond

// changeNotifier passes the kernel's reports on to ReconcilerConfig.OnChange. It does so at once, because a key may
// be added, used and deleted before the debouncer lets the Reconciler read the file. But it postpones a report that
// is probably the echo of noded's own write until that read, so that a revocation causes no further work while it
// is under way.
type changeNotifier struct {
	notify func()

	mu          sync.Mutex
	isWriting   bool
	written     time.Time // when the last write ended
	isPostponed bool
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
	n.isPostponed = n.isWriting || time.Since(n.written) < echoTime
	if !n.isPostponed {
		n.notify()
	}
}

// notifyPostponed passes on the postponed reports, if there are any.
func (n *changeNotifier) notifyPostponed() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isPostponed {
		n.isPostponed = false
		n.notify()
	}
}
