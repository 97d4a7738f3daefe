package gossip

import "time"

// label is the memberlist label that precedes every packet and stream. It is authenticated but not
// encrypted, and holds the version of the gossip format. It does not identify the cluster, because
// clusters are kept apart by their keys.
const label = "1"

// The packet size, and the overhead in bytes that memberlist v0.7.0 adds at most to a message.
const (
	packetSize       = 1400 // the default of memberlist's UDPBufferSize
	compoundOverhead = 2
	labelOverhead    = 2 + len(label)
	cryptoOverhead   = 1 + 12 + 16 // encryption version, nonce and authentication tag
	messageOverhead  = 2 + 1       // length field in the compound message, and message type

	// MaxMessage is the size of the largest announcement that fits into a packet, 1363 bytes. A beacon
	// with the signatures of four of seven voters needs at most 1060 bytes.
	MaxMessage = packetSize - compoundOverhead - labelOverhead - cryptoOverhead - messageOverhead
)

// Limits on incoming traffic.
const (
	maxPacket     = 1536     // bytes in a packet; memberlist sends up to 1400 plus a 5-byte checksum
	maxStream     = 1 << 20  // bytes in one stream's message; the state of 4096 members has 620 KB
	allStreams    = 3 << 19  // total bytes that open streams may hold beyond their first piece
	streamPiece   = 16 << 10 // bytes that are read from a stream at a time
	maxStreams    = 64       // concurrent incoming streams
	maxPerPeer    = 4        // concurrent incoming streams from one address
	maxMembers    = 4096     // members admitted while this node has no roster
	maxWaiting    = 16       // queued received messages; when full, the oldest is dropped
	checksPerSec  = 50       // envelopes verified per second, each with up to seven signatures
	checksAtOnce  = 20
	linesPerSec   = 2 // memberlist log lines written per second
	linesAtOnce   = 20
	streamTimeout = 5 * time.Second // timeout for dialling, and for a whole exchange on a stream
	leaveTimeout  = 2 * time.Second
)

// Rate limit and burst size for the "suspect" and indirect ping messages that are passed to memberlist.
// memberlist starts a timer for each of them, and keeps a suspicion's timer for minutes, even if the
// suspected node refutes it.
const (
	timersPerSec = 200
	timersAtOnce = maxMembers
)

// fanout is the number of members to which a node sends an announcement in one round.
const fanout = 3

// retransmits determines how often each node sends an announcement: retransmits * log10(members) times.
// memberlist's default is 4. With that value, in a cluster of 50 nodes, one announcement in sixty would
// miss some node until the next push/pull exchange.
const retransmits = 8

// Timing of the periodic work that maintains the gossip membership.
const (
	tickEvery   = time.Second
	minBackoff  = time.Second // first retry delay for joining a node or opening the sockets
	maxBackoff  = 30 * time.Second
	joinsAtOnce = 3

	// joinShare spreads out the members' attempts to join a missing node. Each member tries at most
	// once in a period of joinShare times the number of live members, so about eight members try in
	// a tick.
	joinShare = tickEvery / 8

	// metaEvery is the minimum interval between updates of this node's metadata. A random delay of up
	// to the same length is added.
	metaEvery = 10 * time.Second

	// metaShare, times the number of members, is the interval between metadata updates if that product
	// exceeds metaEvery.
	metaShare   = 700 * time.Millisecond
	reportEvery = time.Minute
	aloneAfter  = 30 * time.Second

	// gossipEvery is the interval between rounds of gossip. It does not delay the maps and beacons that
	// the master delivers directly.
	gossipEvery = time.Second / 2

	// probeEvery is the interval at which memberlist probes one other node for liveness. It does not
	// delay announcements.
	probeEvery = 3 * time.Second
)
