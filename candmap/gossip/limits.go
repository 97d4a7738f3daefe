package gossip

import "time"

// label is the first part of every packet and stream. It is not encrypted but
// authenticated. It holds the version of the gossip format. Clusters differ by their
// keys.
const label = "1"

// What memberlist v0.7.0 puts around a queued message in a packet of its
// configured size. A larger message stays in its queue for ever.
const (
	packetSize       = 1400 // memberlist's UDPBufferSize, its default
	compoundOverhead = 2
	labelOverhead    = 2 + len(label)
	cryptoOverhead   = 1 + 12 + 16 // version, nonce, tag
	messageOverhead  = 2 + 1       // length in the compound, type

	// MaxMessage is the size of the largest announcement that arrives: 1363.
	// A beacon with the signatures of four of seven voters has at most 1060.
	MaxMessage = packetSize - compoundOverhead - labelOverhead - cryptoOverhead - messageOverhead
)

// Limits of what is received.
const (
	maxPacket     = 1536    // bytes; memberlist adds a checksum of 5 to its 1400
	maxStream     = 1 << 20 // bytes of the message of one stream: the states of thousands of nodes
	allStreams    = 3 << 19 // bytes of all streams that are being read or processed
	streamPiece   = 64 << 10
	maxStreams    = 64   // opened by peers
	maxPerPeer    = 4    // opened by one address
	maxMembers    = 4096 // admitted while this node has no roster
	maxWaiting    = 16   // messages in the queue; a new one replaces the oldest
	checksPerSec  = 50   // envelopes verified, each up to seven signatures
	checksAtOnce  = 20
	linesPerSec   = 2 // of memberlist's log
	linesAtOnce   = 20
	streamTimeout = 5 * time.Second // for dialling, and for a whole exchange
	leaveTimeout  = 2 * time.Second
)

// Limits of the suspicions and indirect pings that memberlist sees. It starts a timer for each,
// and keeps that of a suspicion for minutes, even if the node refutes it.
const (
	timersPerSec = 200
	timersAtOnce = maxMembers
)

// retransmits, multiplied by the decimal logarithm of the number of members, is how often
// each node sends an announcement. With memberlist's default of 4, one in sixty
// announcements would miss a node of fifty until the next push/pull.
const retransmits = 8

// Pace of the upkeep of the membership.
const (
	tickEvery   = time.Second
	minBackoff  = time.Second // of joining one node, and of opening the sockets
	maxBackoff  = 30 * time.Second
	joinsAtOnce = 3
	joinShare   = tickEvery / 8          // so eight members try a missing node in the first tick
	metaEvery   = 10 * time.Second       // at most, plus as much by chance
	metaShare   = 700 * time.Millisecond // of each member, if that is longer
	reportEvery = time.Minute
	aloneAfter  = 30 * time.Second
	gossipEvery = time.Second / 2 // the master's own deliveries do not wait for it
	probeEvery  = 3 * time.Second // of one other node; announcements do not wait for it
)
