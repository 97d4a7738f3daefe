package state

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/settings"
)

// Bounds on what the state holds and on what is decoded. What comes from an
// administrator is refused at the bound; history is forgotten at it.
const (
	MaxCommand  = 1 << 20   // bytes of an encoded command
	MaxSnapshot = 512 << 20 // bytes of an encoded snapshot
	maxDepth    = 32        // nesting of JSON

	MaxNodes       = 4096
	MaxTags        = 4096 // of one object, as in Ganeti
	MaxTagsLevel1  = 64   // of a node, while the cluster is at feature level 1
	MaxTag         = cluster.MaxTag
	MaxRemoved     = 256 // tombstones
	MaxCertificate = 8 << 10
	MaxSSHPrivate  = 16 << 10 // of a shared SSH key's private half
	maxHostKeyBlob = candmap.MaxSSHBlob
	MaxPool        = settings.MaxPool
	MaxRAPIUsers   = rapiusers.MaxUsers // also of administrators
	MaxRAPIName    = rapiusers.MaxName
	MaxRAPIHash    = 256
	MaxRAPICert    = 64 << 10 // bytes of a chain, or of a key
	MaxRecipient   = 16 << 10 // bytes of a public key
	MaxPeopleKeys  = 64 << 10 // bytes of all SSH keys of people; leaves room for candidates in the map
	MaxRevoked     = 200000   // certificates for services, after a change of the grants
	ChainRecent    = 64       // maps kept that do not change the authority

	MaxActiveJobs  = 256
	MaxRevocations = 64 // additional jobs that take a role away
	MaxEndedJobs   = 1000
	MaxOps         = 16
	MaxOp          = 64 << 10 // bytes of one opcode, or of its result
	MaxLongSummary = 512      // bytes; holds the longest names

	MaxSummary = 256 // up to feature level 3; also of the name of an unreachable node

	MaxLogEntries  = 2000 // of one job; the oldest are dropped
	MaxLogText     = 4 << 10
	MaxLogBytes    = 256 << 10 // of one job
	MaxProgress    = 200
	MaxUnreachable = MaxNodes
	MaxAnswer      = 400 // bytes of a node's answer
	MaxStep        = 64
	MaxData        = 32 << 10
	MaxError       = 4 << 10
	MaxActor       = 256
	MaxRequestID   = 128
)

// Eras outside these years are a broken clock, not a time.
var (
	minTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	maxTime = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
)
