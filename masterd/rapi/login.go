package rapi

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/webserver"
	"rolekey/masterd/state"
)

// Limits for password logins. Checking a password takes about 60 ms of CPU time, so only a few are
// checked at a time. A client address with repeated failures has to wait before it may try again.
const (
	checksAtOnce      = 2
	checkQueueTimeout = 5 * time.Second
	cacheLife         = time.Minute
	cacheSize         = 1024
	freeFailures      = 10               // failed logins allowed from one address before it has to wait
	failureEvery      = 10 * time.Second // an address's failure count drops by one in this interval
	throttledMax      = 4096             // maximum number of addresses whose failures are tracked
)

// Logins identifies remote callers by client certificate or password. A successful password check is
// cached for cacheLife. The cache key includes the user's stored hash, so a changed password or a
// removed user is refused immediately. The methods of Logins may be called concurrently.
type Logins struct {
	state  func() (*state.State, error)
	now    func() time.Time
	slots  chan struct{}
	secret [32]byte // HMAC key for deriving the cache keys, so that the cache holds no passwords

	mu        sync.Mutex
	known     map[[32]byte]time.Time
	failed    map[netip.Prefix]*failureCount
	dummyHash func() (cluster.Secret, error) // returns a dummy hash for unknown users, which no password matches
}

// failureCount counts the recent failed logins from one client address. The count drops by one in each
// failureEvery interval.
type failureCount struct {
	count float64
	at    time.Time
}

// NewLogins returns a Logins that checks callers against the users and certificates in the replicated
// state. The parameter state is the function that fetches this state.
func NewLogins(state func() (*state.State, error), now func() time.Time) *Logins {
	l := &Logins{
		state:  state,
		now:    now,
		slots:  make(chan struct{}, checksAtOnce),
		known:  map[[32]byte]time.Time{},
		failed: map[netip.Prefix]*failureCount{},
	}
	_, _ = rand.Read(l.secret[:]) // never fails
	// Compute the dummy hash only at the first login, so that the slow hashing does not delay this
	// node's promotion to candidate.
	l.dummyHash = sync.OnceValues(func() (cluster.Secret, error) { return rapiusers.HashBytes(l.secret[:]) })
	return l
}

// Identify authenticates the caller of r. A client that presents a certificate other than an
// administrator's is refused, even with a correct password.
func (l *Logins) Identify(r *http.Request) (Caller, error) {
	s, err := l.state()
	if err != nil {
		return Caller{}, err
	}

	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		return l.byCertificate(s, r)
	}

	name, password, ok := r.BasicAuth()
	if !ok {
		return Caller{}, errUnauthorized
	}
	u, err := l.checkLogin(r.Context(), s, webserver.Network(r.RemoteAddr), name, password)
	if err != nil {
		return Caller{}, err
	}
	return Caller{Actor: state.FormatUserActor(u.Name), Permission: u.Permission}, nil
}

// byCertificate authenticates the caller by its client certificate. The replicated state must list the
// certificate's digest, the certificate must be valid, and its owner's access must be neither expired
// nor suspended.
func (l *Logins) byCertificate(s *state.State, r *http.Request) (Caller, error) {
	cert := r.TLS.PeerCertificates[0]
	now := l.now()
	a := s.RAPI.Admin(cluster.DigestOf(cert.Raw))
	if a == nil || now.Before(cert.NotBefore) || now.After(cert.NotAfter) || now.After(a.NotAfter) {
		return Caller{}, errUnauthorized
	}
	if p := s.Admin(a.Name); (p != nil && p.Expired(now)) || s.IsCertificateSuspended(a.Name, now) {
		return Caller{}, errUnauthorized
	}
	return Caller{Actor: state.FormatCertificateActor(a.Name), Person: a.Name, Permission: a.Permission}, nil
}

// checkLogin verifies name and password, and returns the user. It takes as long to refuse an unknown
// name as a wrong password.
func (l *Logins) checkLogin(ctx context.Context, s *state.State, peer netip.Prefix, name, password string) (*state.RAPIUser, error) {
	kept, err := l.dummyHash()
	if err != nil {
		return nil, err
	}

	u := s.RAPI.User(name)
	if u != nil && s.IsUserRefused(*u, l.now()) {
		u = nil
	}
	if u != nil {
		kept = u.Hash
	}

	key := l.makeCacheKey(kept, name, password)
	if u != nil && l.isCached(key) {
		return u, nil
	}

	if wait := l.computeDelay(peer); wait > 0 {
		return nil, tooMany(wait)
	}

	ctx, cancel := context.WithTimeout(ctx, checkQueueTimeout)
	defer cancel()
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return nil, cluster.Errorf(cluster.CodeBusy, "too many logins at a time")
	}

	// Check the rate limit again, because other logins from this address may have failed while this one
	// waited for a slot. Otherwise a thousand concurrent requests would get a thousand guesses.
	if wait := l.computeDelay(peer); wait > 0 {
		return nil, tooMany(wait)
	}

	if !rapiusers.MatchesPassword(kept, name, password) || u == nil {
		l.recordFailure(peer)
		return nil, errUnauthorized
	}

	l.cacheLogin(key)
	return u, nil
}

func tooMany(wait time.Duration) error {
	return cluster.Errorf(cluster.CodeBusy, "too many failed logins from this address; try again in %s", wait.Round(time.Second))
}

func (l *Logins) makeCacheKey(kept cluster.Secret, name, password string) (out [32]byte) {
	m := hmac.New(sha256.New, l.secret[:])
	for _, part := range [][]byte{kept.Reveal(), []byte(name), []byte(password)} {
		sum := sha256.Sum256(part)
		m.Write(sum[:])
	}
	m.Sum(out[:0])
	return out
}

func (l *Logins) isCached(key [32]byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now().Before(l.known[key])
}

func (l *Logins) cacheLogin(key [32]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for k, until := range l.known {
		if len(l.known) >= cacheSize || !now.Before(until) {
			delete(l.known, k)
		}
	}
	l.known[key] = now.Add(cacheLife)
}

// computeDelay returns how long clients in the network p must wait before their next login attempt, or
// 0 if they need not wait.
func (l *Logins) computeDelay(p netip.Prefix) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.failed[p]
	if d == nil {
		return 0
	}
	if over := d.computeRemainder(l.now()) - freeFailures; over > 0 {
		return time.Duration(over * float64(failureEvery))
	}
	return 0
}

func (l *Logins) recordFailure(p netip.Prefix) {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.now()
	for q, d := range l.failed {
		if len(l.failed) >= throttledMax || d.computeRemainder(now) <= 0 {
			delete(l.failed, q)
		}
	}

	d := l.failed[p]
	if d == nil {
		d = &failureCount{}
		l.failed[p] = d
	}
	d.count = d.computeRemainder(now) + 1
	d.at = now
}

func (d *failureCount) computeRemainder(now time.Time) float64 {
	return max(0, d.count-now.Sub(d.at).Seconds()/failureEvery.Seconds())
}
