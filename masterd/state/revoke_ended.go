package state

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// EndedRevocation is a revocation of an SSH key that a later map has ended, because it lists the key again
// or extends its expiry, or has replaced, because it removes a key that had expired. The record is needed
// to judge the logins that a node reports after that map.
type EndedRevocation struct {
	RevokedKey

	IsPartial bool            `json:"partial,omitempty"` // true if the record comes from Revocations.Partial
	EndedBy   cluster.Version `json:"ended_by"`          // version of the later map
	EndedAt   time.Time       `json:"ended_at"`          // issue time of that map
}

// recordEnded adds to r.Ended the revocations that step.next has ended or replaced. keys and partial are
// the lists r.Keys and r.Partial from before that map.
func (r *Revocations) recordEnded(step *mapStep, keys, partial []RevokedKey) {
	next := step.next
	var ended []EndedRevocation
	add := func(k RevokedKey, isPartial bool) {
		if k.Credential == remaining.SSHKey && k.IsRevoked(next.Issued) {
			ended = append(ended, EndedRevocation{k, isPartial, next.At(), next.Issued})
		}
	}

	// A record can change only if one of the two maps lists its key.
	for _, k := range keys {
		had, has := step.hadIndex[k.Fingerprint], step.hasIndex[k.Fingerprint]
		isSameExpiry := had != nil && has != nil && had.ScheduledExpiry.Equal(has.ScheduledExpiry) && had.Holder == has.Holder
		if (had != nil || has != nil) && !isSameExpiry {
			add(k, false)
		}
	}
	for _, k := range partial {
		if has := step.hasIndex[k.Fingerprint]; has != nil && !step.places.findLost(k.Reach, has.Reach).covers(k.Reach) {
			add(k, true)
		}
	}

	if len(ended) > 0 {
		r.Ended = slices.Concat(r.Ended, ended)
		keepNewest(&r.Ended, maxEnded)
	}
}
