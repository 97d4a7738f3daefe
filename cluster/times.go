package cluster

import "time"

// This file chooses the earlier or the later of two times. Its functions differ in whether the zero
// time means the distant past or "never expires". Using the wrong function would turn access that never
// expires into access that has already expired.

// PickEarlier returns the earlier of two times. The zero time is earlier than any other time.
func PickEarlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// PickLater returns the later of two times. The zero time is earlier than any other time.
func PickLater(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// PickEarlierExpiry returns the earlier of two expiry times. The zero time means "never expires".
func PickEarlierExpiry(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// PickLaterExpiry returns the later of two expiry times. The zero time means "never expires".
func PickLaterExpiry(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && a.After(b)) {
		return a
	}
	return b
}

// PickLaterOptionalExpiry returns the later of two expiry times. A nil time means "never expires".
func PickLaterOptionalExpiry(a, b *time.Time) *time.Time {
	if a == nil || (b != nil && a.After(*b)) {
		return a
	}
	return b
}

// HaveExpiredTogether reports whether the expiry times a and b are equal and have been reached at the
// given current time. A nil time means "never expires".
func HaveExpiredTogether(a, b *time.Time, now time.Time) bool {
	return a != nil && b != nil && a.Equal(*b) && !a.After(now)
}
