package access

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
)

// isAwaited reports whether node n may still be expected to confirm a revocation that took effect at
// revokedAt. The node must be online and show no fault, and the revocation must be less than
// health.GracePeriod old. A revocation that is dated in the future is not awaited, because its true age
// is not known. n is nil for a machine outside the cluster.
func (a *assessment) isAwaited(n *state.Node, revokedAt time.Time) bool {
	if n == nil || n.Flags.Offline || !a.Nodes[n.UUID].IsFaultless {
		return false
	}
	age := a.Now.Sub(revokedAt)
	return age >= 0 && age < health.GracePeriod
}

// awaitsConfirmation is isAwaited for the revocation of key k.
func (a *assessment) awaitsConfirmation(n *state.Node, k *state.RevokedKey) bool {
	return a.isAwaited(n, a.findRevocationTime(k))
}

// findRevocationTime returns when the revocation of key k took effect, on the master's clock. It may
// return the zero time for a revocation that is not recent.
func (a *assessment) findRevocationTime(k *state.RevokedKey) time.Time {
	switch {
	case !k.ScheduledExpiry.IsZero():
		// A person's --until counts as passed by the clock that findLaterTime chooses.
		return cluster.PickLater(k.Time, k.ScheduledExpiry.Add(-a.Clocks.Lead))
	case k.Time.IsZero():
		// The record of a restriction, such as a narrower --from, has only the version of its map.
		return a.recentMaps.FindDate(k.Version)
	}
	return k.Time
}
