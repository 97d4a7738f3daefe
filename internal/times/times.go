// Package times chooses the earlier or the later of two times. The functions differ in what the zero
// time means, and the wrong one would turn an access without an end into one that has ended.
package times

import "time"

// PickEarlier returns the earlier of two times. Zero is before all others.
func PickEarlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// PickLater returns the later of two times. Zero is before all others.
func PickLater(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// PickEarlierExpiry returns the earlier of two expiry times. Zero means never.
func PickEarlierExpiry(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// PickLaterExpiry returns the later of two expiry times. Zero means never.
func PickLaterExpiry(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && a.After(b)) {
		return a
	}
	return b
}

// PickLaterOptionalExpiry returns the later of two expiry times. nil means never.
func PickLaterOptionalExpiry(a, b *time.Time) *time.Time {
	if a == nil || (b != nil && a.After(*b)) {
		return a
	}
	return b
}

// HaveExpiredTogether reports whether two expiry times are the same, and not after now. nil means never.
func HaveExpiredTogether(a, b *time.Time, now time.Time) bool {
	return a != nil && b != nil && a.Equal(*b) && !a.After(now)
}
