package kit

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/tests/harness/waittest"
)

// probeGap is the time between two calls of a Siege on one connection. It does
// not bound the resolution, since the end of a connection is seen at once.
const probeGap = 20 * time.Millisecond

// Siege calls servers with one certificate, each over a connection that stays open. It
// ends when each server has closed that connection and has also refused a new one.
type Siege struct {
	gap    time.Duration
	cancel context.CancelFunc
	wait   sync.WaitGroup

	postponed atomic.Bool   // new connections wait for lifted
	lifted    chan struct{} // closed by Lift

	mu   sync.Mutex
	seen map[netip.AddrPort]Fall
	errs []error
}

// Fall is the result for one server.
type Fall struct {
	Served  int       // calls that were served
	Closed  time.Time // when the open connection was closed
	Refused time.Time // when a new connection was first refused
	Answer  Answer    // that refusal
}

// LaySiege opens a connection to every server. It returns when each has served one call
// that only candidates may make. From then on it measures how long each continues to
// serve.
func LaySiege(ctx context.Context, c Caller, servers ...netip.AddrPort) (*Siege, error) {
	return laySiege(ctx, probeGap, c, servers)
}

// WatchRefusals is LaySiege for measurements: it makes no further calls on the open connections,
// because each costs the server several times as much as a new map.
func WatchRefusals(ctx context.Context, c Caller, servers ...netip.AddrPort) (*Siege, error) {
	return laySiege(ctx, math.MaxInt64, c, servers)
}

func laySiege(ctx context.Context, gap time.Duration, c Caller, servers []netip.AddrPort) (*Siege, error) {
	s := &Siege{gap: gap, lifted: make(chan struct{}), seen: map[netip.AddrPort]Fall{}}
	ctx, s.cancel = context.WithCancel(ctx)
	for _, at := range servers {
		conn, err := c.Open(ctx, at)
		if err != nil {
			s.cancel()
			s.wait.Wait()
			return nil, err
		}
		if a, err := conn.Do(ctx, http.MethodGet, "/v1/state", nil, nil); err != nil || !a.OK() {
			conn.Close()
			s.cancel()
			s.wait.Wait()
			return nil, fmt.Errorf("%s does not serve before the siege: %s, %w", at, a, err)
		}
		s.wait.Go(func() { s.besiege(ctx, c, at, conn) })
	}
	return s, nil
}

// besiege calls one server until it refuses.
func (s *Siege) besiege(ctx context.Context, c Caller, at netip.AddrPort, conn *Conn) {
	f := Fall{Served: 1}
	defer conn.Close()
	err := s.cling(ctx, conn, &f)
	if err == nil {
		if f.Closed = time.Now(); s.postponed.Load() {
			<-s.lifted
		}
		err = s.knock(ctx, c, at, &f)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", at, err)
	}
	s.put(at, f, err)
}

// cling uses the open connection until the server closes it.
func (s *Siege) cling(ctx context.Context, conn *Conn, f *Fall) error {
	next := time.NewTicker(s.gap)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-conn.Gone():
			return nil
		case <-next.C:
		}
		a, err := conn.Do(ctx, http.MethodGet, "/v1/state", nil, nil)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil: // the connection ended in the middle of a call
			return nil
		case !a.OK():
			// The map is in force; its connections are being closed.
			return awaitEnd(ctx, conn, a)
		}
		f.Served++
	}
}

// awaitEnd waits for the end of a connection whose calls are refused.
func awaitEnd(ctx context.Context, conn *Conn, a Answer) error {
	select {
	case <-conn.Gone():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("refused with %s on an open connection, and left it open", a)
	}
}

// knock opens new connections until one is refused.
func (s *Siege) knock(ctx context.Context, c Caller, at netip.AddrPort, f *Fall) error {
	for {
		a, err := c.Call(ctx, at, http.MethodGet, "/v1/state", nil, nil)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return fmt.Errorf("new connection: %w", err)
		case !a.OK():
			f.Refused, f.Answer = time.Now(), a
			return nil
		}
		f.Served++
	}
}

func (s *Siege) put(at netip.AddrPort, f Fall, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[at] = f
	if err != nil {
		s.errs = append(s.errs, err)
	}
}

// PostponeConnections makes the new connections wait for Lift. On a crowded machine, their handshakes
// would keep this program from noticing when other servers close theirs.
func (s *Siege) PostponeConnections() { s.postponed.Store(true) }

// Lift waits until all servers have refused, at most for limit, and returns
// how each went.
func (s *Siege) Lift(limit time.Duration) (map[netip.AddrPort]Fall, error) {
	if s.postponed.Swap(false) {
		close(s.lifted)
	}
	timer := time.AfterFunc(limit, s.cancel)
	s.wait.Wait()
	timer.Stop()
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.errs) > 0 {
		return s.seen, fmt.Errorf("wait for refusals: %w", s.errs[0])
	}
	return s.seen, nil
}

// Last is when the last server had refused, both ways.
func Last(falls map[netip.AddrPort]Fall) time.Time {
	var last time.Time
	for _, f := range falls {
		for _, t := range []time.Time{f.Closed, f.Refused} {
			if t.After(last) {
				last = t
			}
		}
	}
	return last
}

// Until asks until the question has no error, and returns how long that took. The pauses
// grow with the wait: most questions need the processor. After limit it gives the last error.
func Until(ctx context.Context, limit time.Duration, question func(context.Context) error) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	took, err := waittest.Wait{Limit: limit}.Poll(ctx, func() error { return question(ctx) })
	if err != nil {
		err = fmt.Errorf("after %v: %w", limit, err)
	}
	return took, err
}
