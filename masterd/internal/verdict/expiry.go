package verdict

import (
	"time"

	"rolekey/masterd/state"
)

// findNextExpiry returns the node whose newest certificates for services end first.
func findNextExpiry(s *state.State) (next *Expiry) {
	for _, n := range s.SortedNodes() {
		if n.Flags.Offline || n.Issued == nil || !hasCertificate(s, n) {
			continue
		}
		var last time.Time
		for _, span := range n.Issued.Live {
			if span.Until.After(last) {
				last = span.Until
			}
		}
		if !last.IsZero() && (next == nil || last.Before(next.At)) {
			next = &Expiry{n.Name, last.UTC()}
		}
	}
	return next
}

func hasCertificate(s *state.State, n *state.Node) bool {
	for _, item := range s.GrantsOf(n.UUID).Items {
		if item.Certificate != nil {
			return true
		}
	}
	return false
}
