package rpc

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"rolekey/candmap"
)

// Tier is a caller's access level. A caller may call the methods of its own tier and of all lower
// tiers.
type Tier uint8

// The access tiers, from the lowest to the highest.
const (
	TierOpen      Tier = iota // anybody who completes the TLS handshake
	TierMember                // a node whose identity key is in the roster
	TierCandidate             // a master candidate whose certificate digest is in the map
	TierMaster                // the candidate that the map names as master
)

var tierNames = [...]string{"open", "member", "candidate", "master"}

// String returns the tier's name.
func (t Tier) String() string {
	if int(t) < len(tierNames) {
		return tierNames[t]
	}
	return fmt.Sprintf("tier(%d)", uint8(t))
}

// Method describes one call: its path, who may make it, and its limits. Server and
// client use the same table, so they cannot disagree.
type Method struct {
	Name     string
	Verb     string
	Path     string // may hold one variable, such as /v1/roster/{hash}
	Query    string // the query parameter that carries the argument when Path has no variable
	Tier     Tier
	Stale    bool          // whether candidates' calls are served even after the map's lease has expired
	Ended    bool          // whether the caller or server may be a member with an expired, renewable certificate
	Mutating bool          // whether the call changes the node; it then needs a Stamp and must use Effect
	Delivers bool          // whether the call may install a map, and so revoke the caller's connection
	MaxBody  int64         // maximum size of the request body, in bytes
	MaxReply int64         // maximum size of the reply that a client accepts, in bytes
	Timeout  time.Duration // timeout for the whole call
}

// Size limits for bodies. deliveryBody is large because a delivery contains whole maps, whose base64
// fields are base64-encoded again in the envelope. Anything larger is delivered or fetched in several
// calls.
const (
	smallBody    = 64 << 10
	beaconBody   = 16 << 10
	deliveryBody = 32 << 20
	raftBody     = 1 << 30 // large enough for a raft snapshot, which the handler reads as a stream
)

// Timeouts for calls. The longer ones are for calls that wait for a disk, for sshd, or for the transfer
// of a raft snapshot.
const (
	quickCall = 10 * time.Second
	slowCall  = 60 * time.Second
	raftCall  = 5 * time.Minute
)

// The methods of noded.
var (
	MethodVersion   = Method{Name: "version", Verb: http.MethodGet, Path: "/v1/version", Stale: true, Timeout: quickCall}
	MethodHealth    = Method{Name: "health", Verb: http.MethodGet, Path: "/v1/health", Stale: true, Timeout: quickCall}
	MethodMapPut    = Method{Name: "map-put", Verb: http.MethodPut, Path: "/v1/map", Stale: true, Delivers: true, MaxBody: deliveryBody, Timeout: slowCall}
	MethodBeaconPut = Method{
		Name:     "beacon-put",
		Verb:     http.MethodPut,
		Path:     "/v1/beacon",
		Stale:    true,
		Delivers: true,
		MaxBody:  beaconBody,
		Timeout:  quickCall,
	}
	MethodMapGet = Method{
		Name:     "map-get",
		Verb:     http.MethodGet,
		Path:     "/v1/map",
		Query:    "from",
		Tier:     TierMember,
		Stale:    true,
		Ended:    true,
		MaxReply: deliveryBody,
		Timeout:  slowCall,
	}
	MethodRosterGet = Method{
		Name:     "roster-get",
		Verb:     http.MethodGet,
		Path:     "/v1/roster/{hash}",
		Tier:     TierMember,
		Stale:    true,
		Ended:    true,
		MaxReply: 2 * candmap.MaxBucket,
		Timeout:  slowCall,
	}
	MethodState     = Method{Name: "state", Verb: http.MethodGet, Path: "/v1/state", Tier: TierCandidate, MaxReply: 4 << 20, Timeout: slowCall}
	MethodFacts     = Method{Name: "facts", Verb: http.MethodPost, Path: "/v1/facts", Tier: TierMaster, MaxBody: 1 << 20, MaxReply: 4 << 20, Timeout: slowCall}
	MethodKeyCreate = Method{
		Name:     "key-create",
		Verb:     http.MethodPost,
		Path:     "/v1/key/create",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  1 << 20,
		Timeout:  slowCall,
	}
	MethodKeyDestroy = Method{
		Name:     "key-destroy",
		Verb:     http.MethodPost,
		Path:     "/v1/key/destroy",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  smallBody,
		Timeout:  slowCall,
	}
	MethodRepair = Method{
		Name:     "repair",
		Verb:     http.MethodPost,
		Path:     "/v1/repair",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  smallBody,
		Timeout:  slowCall,
	}
	MethodHooks = Method{Name: "hooks", Verb: http.MethodPost, Path: "/v1/hooks", Tier: TierMaster, Mutating: true, MaxBody: 1 << 20, Timeout: slowCall}
	MethodProbe = Method{
		Name:     "probe",
		Verb:     http.MethodPost,
		Path:     "/v1/probe",
		Tier:     TierMaster,
		MaxBody:  smallBody,
		MaxReply: smallBody,
		Timeout:  slowCall,
	}
	MethodSSHProbe = Method{
		Name:     "ssh-probe",
		Verb:     http.MethodPost,
		Path:     "/v1/ssh/probe",
		Tier:     TierMaster,
		MaxBody:  8 << 20,
		MaxReply: 4 << 20,
		Timeout:  raftCall,
	}
	MethodSSHSettle = Method{Name: "ssh-settle", Verb: http.MethodPost, Path: "/v1/ssh/settle", Tier: TierMaster, MaxBody: smallBody, Timeout: quickCall}
	MethodRootKeys  = Method{Name: "root-keys", Verb: http.MethodGet, Path: "/v1/ssh/root-keys", Tier: TierMaster, MaxReply: 4 << 20, Timeout: slowCall}
)

// MethodSSHJudge asks noded whether its sshd's configuration would refuse certain keys.
var MethodSSHJudge = Method{
	Name:     "ssh-judge",
	Verb:     http.MethodPost,
	Path:     "/v1/ssh/judge",
	Tier:     TierMaster,
	MaxBody:  8 << 20,
	MaxReply: 4 << 20,
	Timeout:  slowCall,
}

// The methods of noded that renew certificates.
var (
	MethodCertPrepare = Method{
		Name:     "certificate-prepare",
		Verb:     http.MethodPost,
		Path:     "/v1/certificate/prepare",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  smallBody,
		Timeout:  slowCall,
	}
	MethodCertInstall = Method{
		Name:     "certificate-install",
		Verb:     http.MethodPost,
		Path:     "/v1/certificate/install",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  smallBody,
		Timeout:  slowCall,
	}
)

// The methods of noded that find and remove access that remains after a revocation.
var (
	MethodAccess = Method{
		Name:     "access",
		Verb:     http.MethodGet,
		Path:     "/v1/access",
		Query:    "search",
		Tier:     TierMaster,
		MaxReply: 8 << 20,
		Timeout:  slowCall,
	}
	MethodMachineKeys = Method{
		Name:     "machine-keys",
		Verb:     http.MethodGet,
		Path:     "/v1/access/machine-keys",
		Tier:     TierMaster,
		MaxReply: smallBody,
		Timeout:  quickCall,
	}
	MethodDisableLines = Method{
		Name:     "disable-lines",
		Verb:     http.MethodPost,
		Path:     "/v1/access/disable-lines",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  deliveryBody,
		MaxReply: 4 << 20,
		Timeout:  slowCall,
	}
	MethodKillLeftovers = Method{
		Name:     "kill-leftovers",
		Verb:     http.MethodPost,
		Path:     "/v1/access/kill-leftovers",
		Tier:     TierMaster,
		Mutating: true,
		MaxBody:  smallBody,
		MaxReply: 4 << 20,
		Timeout:  slowCall,
	}
)

// MethodGrantsSettle asks noded to wait until its services' credential files are up to date with the
// map, and to report their state.
var MethodGrantsSettle = Method{
	Name:     "grants-settle",
	Verb:     http.MethodPost,
	Path:     "/v1/grants/settle",
	Tier:     TierMaster,
	MaxBody:  smallBody,
	MaxReply: 4 << 20,
	Timeout:  slowCall,
}

// The methods of masterd.
var (
	MethodAdmit       = Method{Name: "admit", Verb: http.MethodPost, Path: "/v1/admit", MaxBody: smallBody, MaxReply: 128 << 20, Timeout: slowCall}
	MethodCertificate = Method{
		Name:    "certificate",
		Verb:    http.MethodPost,
		Path:    "/v1/certificate",
		Tier:    TierMember,
		Ended:   true,
		MaxBody: smallBody,
		Timeout: slowCall,
	}
	MethodSign = Method{Name: "sign", Verb: http.MethodPost, Path: "/v1/sign", Tier: TierCandidate, Stale: true, MaxBody: smallBody, Timeout: quickCall}
	MethodRaft = Method{
		Name:     "raft",
		Verb:     http.MethodPost,
		Path:     "/v1/raft/{message}",
		Tier:     TierCandidate,
		Stale:    true,
		MaxBody:  raftBody,
		MaxReply: 1 << 20,
		Timeout:  raftCall,
	}
	MethodHostKeys = Method{Name: "host-keys", Verb: http.MethodPost, Path: "/v1/hostkeys", Tier: TierMember, MaxBody: smallBody, Timeout: slowCall}
	MethodLock     = Method{Name: "lock", Verb: http.MethodPost, Path: "/v1/lock", Tier: TierMaster, MaxBody: smallBody, Timeout: slowCall}
	MethodGrants   = Method{
		Name:     "grants",
		Verb:     http.MethodPost,
		Path:     "/v1/grants",
		Tier:     TierMember,
		MaxBody:  1 << 20,
		MaxReply: 64 << 20,
		Timeout:  slowCall,
	}
	MethodRestartTurn = Method{
		Name:     "restart-turn",
		Verb:     http.MethodPost,
		Path:     "/v1/grants/restart-turn",
		Tier:     TierMember,
		MaxBody:  smallBody,
		MaxReply: smallBody,
		Timeout:  slowCall,
	}
	MethodGrantCerts = Method{
		Name:     "grant-certificates",
		Verb:     http.MethodPost,
		Path:     "/v1/grants/certificates",
		Tier:     TierMember,
		MaxBody:  4 << 20,
		MaxReply: 16 << 20,
		Timeout:  slowCall,
	}
	MethodSeen = Method{Name: "seen", Verb: http.MethodGet, Path: "/v1/seen", Query: "node", Tier: TierCandidate, Stale: true, Timeout: quickCall}
	// MethodLogEnd asks a candidate for the index of the last entry in its raft log, and for the newest
	// map that the log yields.
	MethodLogEnd = Method{Name: "log-end", Verb: http.MethodGet, Path: "/v1/log-end", Tier: TierCandidate, Stale: true, Timeout: quickCall}
)

// NodedMethods are all methods of noded, in the order of rpc/README.rst.
func NodedMethods() []Method {
	return []Method{
		MethodVersion, MethodHealth, MethodMapPut, MethodBeaconPut, MethodMapGet,
		MethodRosterGet, MethodState, MethodFacts, MethodKeyCreate, MethodKeyDestroy, MethodCertPrepare, MethodCertInstall,
		MethodRepair, MethodHooks, MethodSSHProbe, MethodSSHSettle, MethodSSHJudge, MethodRootKeys, MethodProbe, MethodGrantsSettle,
		MethodOverruled, MethodOverruledProof,
		MethodAccess, MethodAccessSought, MethodRootKeysSought, MethodMachineKeys, MethodDisableLines, MethodKillLeftovers,
		MethodKeyLogins,
		MethodAuditSearch, MethodAuditAccess,
	}
}

// MasterdMethods are all methods of masterd.
func MasterdMethods() []Method {
	return []Method{
		MethodAdmit, MethodCertificate, MethodHostKeys, MethodGrants, MethodGrantCerts,
		MethodRestartTurn, MethodSign, MethodRaft, MethodSeen, MethodLogEnd, MethodLock, MethodVersion,
	}
}

// variable returns the name of the variable in Path, or "".
func (m *Method) variable() string {
	_, rest, _ := strings.Cut(m.Path, "{")
	name, _, _ := strings.Cut(rest, "}")
	return name
}

// isExpensive reports whether the server must limit concurrent calls of m from a peer of the given
// tier. Calls with a possibly large body or reply are limited, because they may use much memory.
//
// For an unauthenticated peer, every call with a body is limited. The peer could send the body slowly,
// and the server cannot close a connection to make room while a call is in flight.
func (m *Method) isExpensive(tier Tier) bool {
	return m.MaxBody > smallBody || m.MaxReply > smallBody || (tier == TierOpen && m.MaxBody > 0)
}

// maxReply returns the limit for the size of the answer.
func (m *Method) maxReply() int64 { return max(m.MaxReply, smallBody) }
