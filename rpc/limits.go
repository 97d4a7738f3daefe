package rpc

import "time"

// Limits bounds the resources that peers, especially unauthenticated ones, can make a server use. A
// zero field takes its value from DefaultLimits.
type Limits struct {
	Conns          int           // open connections in total
	ConnsPerPeer   int           // open connections from one node with the same access tier
	Strangers      int           // unauthenticated connections, including those still in the handshake
	StrangersPerIP int           // unauthenticated connections from one IPv4 address or IPv6 /64
	Streams        int           // calls in flight on one connection
	HeaderBytes    int           // size of one call's headers
	Handshake      time.Duration // timeout for the TLS handshake, and for HTTP/1.1 request headers
	Body           time.Duration // timeout for reading a body; candidates get the method's timeout if longer
	Idle           time.Duration // how long a connection without calls stays open
	Drain          time.Duration // how long Revoke waits for calls in flight
	LargeBody      int64         // maximum body size for callers that are not master candidates

	// LargeCalls limits the concurrent calls that may have a large body or reply. All unauthenticated
	// peers share one quota of this size, and all callers of TierMember share another.
	LargeCalls int

	// LargeCallsEach limits the concurrent calls with a possibly large body or reply from one member,
	// or from one network of unauthenticated peers. A candidate may make eight times as many.
	LargeCallsEach int
}

// DefaultLimits holds the values used for the zero fields of Limits. For comparison, a master needs one
// connection to each daemon, plus one for raft.
var DefaultLimits = Limits{
	Conns:          2048,
	ConnsPerPeer:   64,
	Strangers:      1024,
	StrangersPerIP: 64,
	Streams:        128,
	HeaderBytes:    16 << 10,
	Handshake:      5 * time.Second,
	Body:           30 * time.Second,
	Idle:           3 * time.Minute,
	Drain:          5 * time.Second,
	LargeBody:      4 << 20,
	LargeCalls:     32,
	LargeCallsEach: 8,
}

func (l Limits) withDefaults() Limits {
	d := &DefaultLimits
	orInt(&l.Conns, d.Conns)
	orInt(&l.ConnsPerPeer, d.ConnsPerPeer)
	orInt(&l.Strangers, d.Strangers)
	orInt(&l.StrangersPerIP, d.StrangersPerIP)
	orInt(&l.Streams, d.Streams)
	orInt(&l.HeaderBytes, d.HeaderBytes)
	orInt(&l.Handshake, d.Handshake)
	orInt(&l.Body, d.Body)
	orInt(&l.Idle, d.Idle)
	orInt(&l.Drain, d.Drain)
	orInt(&l.LargeBody, d.LargeBody)
	orInt(&l.LargeCalls, d.LargeCalls)
	orInt(&l.LargeCallsEach, d.LargeCallsEach)
	return l
}

func orInt[T int | int64 | time.Duration](field *T, def T) {
	if *field == 0 {
		*field = def
	}
}
