package sshfiles

import (
	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/internal/safetext"
)

// The code in emergency*.go decides which keys open the managed account without Rolekey. Such a key is
// an emergency key.
//
// A machine that leaves its cluster deletes the administrators' keys if it has an emergency key, so a
// wrong answer can lock everybody out. Each check therefore has three outcomes (Verdict), and a key
// counts only if all checks are certain. noded/sshfiles/README.rst gives the rules.

// KeyVerdict says whether a key opens the account. A greater value is a better outcome.
type KeyVerdict int

// The verdicts, from worst to best.
const (
	KeyRefused KeyVerdict = iota
	KeyUnsure
	KeyOpens
)

// outcome is the result of a check: a Verdict and, unless that is Opens, the reason.
type outcome struct {
	verdict KeyVerdict
	cause   readiness.Cause
	place   string
}

var passed = outcome{verdict: KeyOpens}

// and returns the worse of two outcomes, or o if they are equally bad.
func (o outcome) and(other outcome) outcome {
	if other.verdict < o.verdict {
		return other
	}
	return o
}

// describe returns the obstacle that o stands for, or nil if the check has passed.
func (o outcome) describe() *readiness.Obstacle {
	if o.verdict == KeyOpens {
		return nil
	}
	return &readiness.Obstacle{Cause: o.cause, Place: safetext.Shorten(o.place, readiness.MaxPlace), IsUnsure: o.verdict == KeyUnsure}
}

// EmergencyKeys describes the account's emergency keys.
type EmergencyKeys struct {
	Keys   []cluster.SSHKey // keys that certainly open the account
	Unsure []cluster.SSHKey // keys that may open it

	// OfMachines holds the keys that may open the account, but belong to machines and so do not count.
	OfMachines []cluster.SSHKey

	// IsIncomplete is true if there may be further keys, because a key file could not be read.
	IsIncomplete bool

	// Obstacle is one reason why a key does not count, or why a key would not count if it were installed.
	// It is nil if there is none.
	Obstacle *readiness.Obstacle
}

// IsCertain reports whether it is known if the account has an emergency key.
func (r EmergencyKeys) IsCertain() bool {
	return len(r.Keys) > 0 || (len(r.Unsure) == 0 && !r.IsIncomplete)
}

// MarkUnsure moves all of r.Keys to r.Unsure, for the given reason.
func (r *EmergencyKeys) MarkUnsure(cause readiness.Cause, place string) {
	r.Unsure = append(r.Keys, r.Unsure...)
	r.Keys = nil
	r.Obstacle = outcome{KeyUnsure, cause, place}.describe()
}

// ListFingerprints returns the fingerprints of the keys. The result is never nil.
func ListFingerprints(keys []cluster.SSHKey) []string {
	list := make([]string, len(keys))
	for i, k := range keys {
		list[i] = k.Fingerprint()
	}
	return list
}
