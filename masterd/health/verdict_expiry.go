package health

import (
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// findNextExpiry returns the online node whose newest service certificates expire first, and when they
// do. It returns nil if there are no such certificates.
func findNextExpiry(s *state.State) (next *ServiceExpiry) {
	for _, n := range s.SortedNodes() {
		life := findLongestLifetime(s, n)
		if n.Flags.Offline || n.Issued == nil || life == 0 {
			continue
		}

		var last time.Time
		for _, span := range n.Issued.Live {
			isReplaced := span.To < n.Issued.Number && grants.IsDatedAhead(span.Until.Add(-life), n.Issued.Time)
			if span.Until.After(last) && !isReplaced {
				last = span.Until
			}
		}

		if !last.IsZero() && (next == nil || last.Before(next.At)) {
			next = &ServiceExpiry{n.Name, last.UTC()}
		}
	}
	return next
}

func findLongestLifetime(s *state.State, n *state.Node) (life time.Duration) {
	for _, item := range s.GrantsOf(n.UUID).Items {
		if item.Certificate != nil {
			life = max(life, item.Certificate.Lifetime())
		}
	}
	return life
}
