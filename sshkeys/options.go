package sshkeys

import (
	"fmt"
	"time"

	"rolekey/cluster"
)

// Options say which form of the expiry the sshd of this node understands. If sshd
// cannot parse an option, it ignores the whole line. OptionsFor returns them.
type Options struct {
	// ExpiryZ writes the expiry in UTC with a Z (OpenSSH 9.1 and later).
	// Otherwise it is in local time, which older servers assume.
	ExpiryZ bool
	// NoExpiry leaves the expiry out, for servers before 7.7. sshd then trusts the
	// keys of a stale map without limit, which verify must report.
	NoExpiry bool
	// Location is the time zone of sshd for the form without Z; nil means that of
	// this process. sshd reads that form as standard time, also in summer.
	Location *time.Location
	// MinRSABits is the least size of people's RSA keys; see CheckPersonKey.
	MinRSABits int
}

// OptionsFor returns the options that an sshd of version v understands. An unknown
// version gets the expiry in the form that every version since 7.7 understands.
func OptionsFor(v Version) Options {
	return Options{ExpiryZ: v.AtLeast(9, 1), NoExpiry: v != Version{} && !v.AtLeast(7, 7)}
}

// ExplainUnknown returns why an sshd of this version refuses a line with these options, or "".
// An sshd whose version is not known may know them.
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

// expiryOption returns the option with a comma in front.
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
