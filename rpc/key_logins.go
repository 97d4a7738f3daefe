package rpc

import (
	"net/http"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// MethodKeyLogins fetches the logins to root's account that the master has not examined yet. The master
// decides which of them used a revoked key, because the node may have missed the revocation.
var MethodKeyLogins = Method{
	Name:     "key-logins",
	Verb:     http.MethodPost,
	Path:     "/v1/access/key-logins",
	Tier:     TierMaster,
	MaxBody:  smallBody,
	MaxReply: 1 << 20,
	Timeout:  quickCall,
}

// MaxKeyLogins is the largest number of logins that a node keeps for the master.
const MaxKeyLogins = 512

// KeyLoginsRequest is the request of MethodKeyLogins.
type KeyLoginsRequest struct {
	// After is the newest login that the master does not need again. The node forgets this login and
	// the earlier ones.
	After remaining.Position `json:"after,omitzero"`
}

// KeyLoginsReply is the reply to MethodKeyLogins.
type KeyLoginsReply struct {
	Logins []KeyLogin `json:"logins,omitempty"` // in the order in which noded has read them

	// Now is the current boot, and the time on its monotonic clock at which the reply was made.
	Now remaining.Position `json:"now"`

	// Enforced is the version of the newest map that the node has enforced.
	Enforced cluster.Version `json:"enforced,omitzero"`

	// IsBehind is true if noded has not read the journal to its end, so that logins may be missing.
	IsBehind bool `json:"behind,omitempty"`

	// Unseen is zero unless the node has recently waited for a map while it could not see logins.
	Unseen UnseenLogins `json:"unseen,omitzero"`
}

// KeyLogin is a login to root's account with a public key.
type KeyLogin struct {
	remaining.Position

	// Key is the key's SHA256 fingerprint. It is empty if sshd's line had no readable one. It is also empty if
	// the node had no room for this login, and possibly for earlier ones with other keys.
	Key  string     `json:"key,omitempty"`
	From netip.Addr `json:"from,omitzero"`

	// Omitted is the number of logins with the same key, from any address, between the previous such
	// KeyLogin and this one, for which the node had no room.
	Omitted uint32 `json:"omitted,omitempty"`

	// Time is the time of the login by the node's clock, which may be wrong. Estimate is that time by
	// the voters' clocks, counted on from the maps and beacons that the node had received. Estimate is
	// zero if it had received none since it booted.
	Time     time.Time `json:"time"`
	Estimate time.Time `json:"estimate,omitzero"`

	// Enforced is the version of a map that the node had enforced before the connection began, or zero.
	Enforced cluster.Version `json:"enforced,omitzero"`

	// Overlap is set if noded was running at the time of the login, and has enforced a map since.
	Overlap *Overlap `json:"overlap,omitempty"`
}

// Overlap says how soon after a login the node enforced its next map. If that map revoked the key, the
// login may have raced with it.
type Overlap struct {
	Delay time.Duration `json:"delay_ns"`

	// WasOpen is true if the login's connection was open when noded ended the revoked sessions.
	WasOpen bool `json:"was_open,omitempty"`
}

// Limits of UnseenLogins.
const (
	MaxUnseenPeriods = 64
	MaxEnforcements  = 64
)

// UnseenLogins tells the master when a node could not see logins, and when it enforced the maps of that time. The
// master concludes which revoked keys may have been used unnoticed. All ages are counted back from the reply.
type UnseenLogins struct {
	Periods      []UnseenPeriod `json:"periods,omitempty"`
	Enforcements []Enforcement  `json:"enforcements,omitempty"`
}

// UnseenPeriod is a span of time whose logins the node's journal may lack.
type UnseenPeriod struct {
	Cause    string        `json:"cause"` // an audit.UnseenCause
	FirstAge time.Duration `json:"first_age_ns"`
	LastAge  time.Duration `json:"last_age_ns"` // zero if the period has not ended
}

// Enforcement says when a node enforced the revocations of the maps after Previous, up to Version.
type Enforcement struct {
	Previous cluster.Version `json:"previous"`
	Version  cluster.Version `json:"version"`
	Age      time.Duration   `json:"age_ns"`
	Uptime   time.Duration   `json:"uptime_ns"` // for how long noded had been running by then
}
