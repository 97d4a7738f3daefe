package audit

import (
	"time"

	"golang.org/x/time/rate"

	"rolekey/cluster"
	"rolekey/internal/webserver"
)

// Rate limits for events that anybody on the network can trigger at will, per peer and for all peers
// together. They keep such events from filling the disk or displacing important lines. Omitted events
// are counted, and the count is logged.
const (
	peerRate, peerBurst = rate.Limit(1), 100
	allRate, allBurst   = rate.Limit(2), 500
	peersKnown          = 4096
	maxLimitedQueue     = maxQueue / 4     // rate-limited lines are omitted while the queue holds more bytes than this
	omittedReportDelay  = 10 * time.Second // delay before a separate line reports the number of omitted lines
)

// byPeers lists the kinds of events that remote peers can trigger at any time. They are rate-limited
// whatever their outcome.
var byPeers = map[Act]bool{
	RPCRefused: true, JoinTokenRefused: true, SignRefused: true, TermRefused: true,
	LogRefused: true, HostKeysRefused: true, GrantsRefused: true, ExpiredRenewed: true,
}

// limited reports whether e is rate-limited, because remote peers can trigger it at will. That applies
// to the kinds in byPeers, and to every refused or failed request from the network. Other successful
// requests are never limited.
func (e *Event) limited() bool {
	return byPeers[e.Act] || (e.outcome() != OK && webserver.Network(e.Remote).IsValid())
}

// rateLimits rate-limits the audit lines that remote peers trigger, and counts the lines that it omits.
type rateLimits struct {
	all   *rate.Limiter
	peers map[any]*rate.Limiter
	left  int64     // number of omitted lines not yet reported in the log
	since time.Time // when the first unreported line was omitted
}

func newRateLimits() rateLimits {
	return rateLimits{all: rate.NewLimiter(allRate, allBurst), peers: map[any]*rate.Limiter{}}
}

// take reports whether the rate limits allow e to be written. If so, it adds the number of omitted
// events that are still unreported to e.Count. If not, it counts e as omitted.
func (s *rateLimits) take(e *Event, now time.Time) bool {
	if !s.peer(e).AllowN(now, 1) || !s.all.AllowN(now, 1) {
		s.leave(1 + e.Count)
		return false
	}
	e.Count += s.left
	s.left = 0
	return true
}

func (s *rateLimits) leave(n int64) {
	if s.left == 0 {
		s.since = time.Now()
	}
	s.left += n
}

// peer returns the rate limiter for the peer that caused e. A peer is identified by its certificate, or
// by its network address if it has no certificate.
func (s *rateLimits) peer(e *Event) *rate.Limiter {
	var key any = e.PeerDigest
	if e.PeerDigest == (cluster.Digest{}) {
		key = webserver.Network(e.Remote)
	}

	l := s.peers[key]
	if l == nil {
		if len(s.peers) >= peersKnown {
			clear(s.peers) // bound memory use; the limit for all peers together still applies
		}
		l = rate.NewLimiter(peerRate, peerBurst)
		s.peers[key] = l
	}
	return l
}

// due returns how long to wait before the number of omitted lines is logged. The second result is false
// if there are no omitted lines to report.
func (s *rateLimits) due() (time.Duration, bool) {
	return max(0, omittedReportDelay-time.Since(s.since)), s.left > 0
}
