package sshkeys

import (
	"fmt"
	"time"

	"rolekey/cluster"
)

// Options controls how authorized_keys lines are written, mainly the format of expiry-time. The format
// must suit this node's sshd, which ignores a whole line if it cannot parse one of its options.
// OptionsFor chooses the format for an sshd version.
type Options struct {
	// ExpiryZ writes the expiry in UTC with a Z (OpenSSH 9.1 and later).
	// Otherwise it is in local time, which older servers assume.
	ExpiryZ bool

	// NoExpiry omits the option expiry-time, which sshd supports only from version 7.7 on. Without the
	// option, sshd keeps accepting the keys even after the candidate map has gone stale. "gnt-cluster
	// verify" must report this risk.
	NoExpiry bool

	// Location is sshd's time zone, used when ExpiryZ is false. nil means this process's local zone.
	// sshd reads a local expiry as standard time, even during daylight saving time.
	Location *time.Location

	// MinRSABits is the minimum size of people's RSA keys; see CheckPersonKey.
	MinRSABits int
}

// OptionsFor returns the options that an sshd of version v understands. An unknown
// version gets the expiry in the form that every version since 7.7 understands.
func OptionsFor(v Version) Options {
	return Options{ExpiryZ: v.AtLeast(9, 1), NoExpiry: v != Version{} && !v.AtLeast(7, 7)}
}

// ExplainUnknown returns a message if sshd version v does not support one of the options in o, and
// would therefore refuse the authorized_keys line. It returns "" if the options are supported or the
// version is unknown.
func (v Version) ExplainUnknown(o cluster.KeyOptions) string {
	switch {
	case v == Version{}:
	case o.VerifyRequired && !v.AtLeast(8, 4):
		return fmt.Sprintf("sshd %s does not know verify-required, and refuses the line: that needs OpenSSH 8.4", v)
	case o.NoTouchRequired && !v.AtLeast(8, 2):
		return fmt.Sprintf("sshd %s does not know no-touch-required, and refuses the line: that needs OpenSSH 8.2", v)
	}
	return ""
}

// lastYear is the last year with four digits.
const lastYear = 9999

// expiryOption formats expires as an expiry-time option with a leading comma. It returns "" if
// o.NoExpiry is set.
func (o Options) expiryOption(expires time.Time) (string, error) {
	if o.NoExpiry {
		return "", nil
	}
	if expires.IsZero() || expires.Unix() < 0 || expires.UTC().Year() >= lastYear {
		return "", fmt.Errorf("expiry %s: want a time from 1970 to %d", expires.UTC().Format(time.RFC3339), lastYear-1)
	}

	const layout = "20060102150405"
	if o.ExpiryZ {
		return `,expiry-time="` + expires.UTC().Format(layout) + `Z"`, nil
	}

	loc := o.Location
	if loc == nil {
		loc = time.Local
	}
	return `,expiry-time="` + expires.In(findStandardZone(expires.In(loc))).Format(layout) + `"`, nil
}
