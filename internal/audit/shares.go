package audit

import (
	"time"

	"golang.org/x/time/rate"

	"rolekey/cluster"
	"rolekey/internal/webserver"
)

// What anybody on the network can cause at will is limited, for each peer and
// for all together, so that it fills no disk and pushes out no line of weight.
// What is left out is counted, and told in the log.
const (
	peerRate, peerBurst = rate.Limit(1), 100
	allRate, allBurst   = rate.Limit(2), 500
	peersKnown          = 4096
	strangersQueue      = maxQueue / 4     // such a line is queued only below this number of bytes
	tellPause           = 10 * time.Second // until a separate line reports the omitted ones
)

// byPeers lists the acts that peers can cause at any time, whatever the outcome.
var byPeers = map[Act]bool{
	RPCRefused: true, AdmissionRefused: true, SignRefused: true, TermRefused: true,
	LogRefused: true, HostKeysRefused: true, GrantsRefused: true, ExpiredRenewed: true,
}

// limited reports whether strangers can cause the event at will. That also applies to
// every refused or failed request from the network, but never to a successful one.
func (e *Event) limited() bool {
	return byPeers[e.Act] || (e.outcome() != OK && webserver.Network(e.Remote).IsValid())
}

// shares counts the recent lines that each stranger caused.
type shares struct {
	all   *rate.Limiter
	peers map[any]*rate.Limiter
	left  int64     // omitted lines that were not reported yet
	since time.Time // the time of the first one
}

func newShares() shares {
	return shares{all: rate.NewLimiter(allRate, allBurst), peers: map[any]*rate.Limiter{}}
}

// take reports whether an event may be written. If so, the event also reports earlier
// ones that were omitted.
func (s *shares) take(e *Event, now time.Time) bool {
	if !s.peer(e).AllowN(now, 1) || !s.all.AllowN(now, 1) {
		s.leave(1 + e.Count)
		return false
	}
	e.Count += s.left
	s.left = 0
	return true
}

func (s *shares) leave(n int64) {
	if s.left == 0 {
		s.since = time.Now()
	}
	s.left += n
}

// peer returns the limit for the event's certificate, or for its address if it has none.
func (s *shares) peer(e *Event) *rate.Limiter {
	var key any = e.PeerDigest
	if e.PeerDigest == (cluster.Digest{}) {
		key = webserver.Network(e.Remote)
	}
	l := s.peers[key]
	if l == nil {
		if len(s.peers) >= peersKnown {
			clear(s.peers) // the common limit still applies
		}
		l = rate.NewLimiter(peerRate, peerBurst)
		s.peers[key] = l
	}
	return l
}

// due returns how long to wait before the omitted lines are reported; ok is false if
// there are none.
func (s *shares) due() (time.Duration, bool) {
	return max(0, tellPause-time.Since(s.since)), s.left > 0
}
