package state

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster/settings"
	"rolekey/internal/input/rapiusers"
)

// Limits on what the state holds and on what is decoded. Input from an administrator is refused if it
// exceeds its limit. History, such as logs and ended jobs, loses its oldest entries instead.
const (
	MaxCommand  = 1 << 20   // bytes of an encoded command
	MaxSnapshot = 512 << 20 // bytes of an encoded snapshot
	maxDepth    = 32        // nesting depth of JSON

	MaxNodes       = 4096
	MaxTags        = 4096 // tags on one object, as in Ganeti
	MaxTagsLevel1  = 64   // tags on a node while the cluster is at feature level 1
	MaxRemoved     = 256  // tombstones of removed nodes
	MaxCertificate = 8 << 10
	MaxSSHPrivate  = 16 << 10 // bytes of a shared SSH private key
	maxHostKeyBlob = candmap.MaxSSHBlob
	MaxPool        = settings.MaxPool
	MaxRAPIUsers   = rapiusers.MaxUsers // users of the remote API; also limits its client certificates
	MaxRAPIHash    = 256
	MaxRAPICert    = 64 << 10 // bytes of the remote API's certificate chain, or of its key
	MaxRecipient   = 16 << 10 // bytes of a public key
	MaxPeopleKeys  = 64 << 10 // bytes of all SSH keys of people; leaves room for candidates in the map
	MaxRevoked     = 200000   // revoked service certificates after a change of the grants file
	ChainRecent    = 64       // recent maps to keep, besides those that change the signing keys

	MaxActiveJobs  = 256
	MaxRevocations = 64 // extra slots in a full queue for jobs that revoke access
	MaxEndedJobs   = 1000
	MaxOps         = 16
	MaxOp          = 64 << 10 // bytes of one opcode, or of its result
	MaxLongSummary = 512      // bytes of a job's summary; enough for the longest names

	// MaxSummary is the maximum size of a job's summary up to feature level 3, in bytes. It also limits
	// the node name in Unreachable.
	MaxSummary = 256

	MaxLogEntries  = 2000 // log entries of one job; the oldest are dropped
	MaxLogText     = 4 << 10
	MaxLogBytes    = 256 << 10 // bytes of log text of one job
	MaxProgress    = 200
	MaxUnreachable = MaxNodes
	MaxAnswer      = 400 // bytes of a node's answer
	MaxStep        = 64
	MaxData        = 32 << 10
	MaxError       = 4 << 10
	MaxActor       = 256
	MaxRequestID   = 128
	MaxReason      = 256
)

// The range of valid times. A time outside it is taken to come from a broken clock.
var (
	minTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	maxTime = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
)
