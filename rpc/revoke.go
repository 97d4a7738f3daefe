package rpc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
)

// Why nothing that an old map allowed goes on after Revoke
//
// At the moment S the caller stored its pointer to the new view. After that it
// called Revoke, which returned nil at the moment R. Claim: if the tier of a peer
// differs between the two views, then after R no call of that peer runs that was
// allowed by the old view, and no change by such a call runs or begins.
//
//  1. A connection is registered before it is checked, and stays registered until its
//     socket is closed and its last call has ended. Revoke lists the registry after S.
//     Every connection is either in that list or registered later. One that is
//     registered later also reads the view later, and is checked against the new one.
//  2. If the handshake of a listed connection has not reached verify, it is checked
//     after recheckTier has released conn.mu. That is after S, so it is checked against
//     the new view. recheckTier checks every other listed connection again under the same
//     lock. If its tier changed, recheckTier marks it, and conn.beginCall refuses later calls.
//  3. Calls that began before the mark are counted in conn.calls, and Revoke waits
//     until they have ended. A change runs within its call. So every change that
//     Effect allowed by the old view has ended at R, and Effect decides about later
//     ones by the new view.
//
// Peers share no lock. A call that hangs, for example on a dead disk, delays only
// those who wait for it, and for at most Limits.Drain. Then Revoke returns an
// error: it never reports success without having seen it. If the tier of a
// connection has not changed, Revoke does not wait for it, because its calls are
// still allowed.
//
// Revoke does not wait for one call: the delivery that brought the new view,
// because its handler called Revoke. It changes only the map, and only by the
// signatures of the map. It is exempt only after its body has been read, so no peer
// can prolong it. Its connection is marked like the others, and closed when the
// answer has left, or after a second.

// Revoke applies the view next, and ServerConfig.Evicted, to all open connections.
// ServerConfig.View must return next already. Revoke closes the sockets of all
// peers whose tier changed, up or down, and waits for their calls in flight. It
// returns an error if some of these still run.
func (s *Server) Revoke(_, next *candmap.View) error {
	var hit []*conn
	for _, c := range s.conns.listConnections() {
		if c.recheckTier(next) {
			hit = append(hit, c)
		}
	}
	// Close all sockets before waiting, so that the first one does not delay the
	// last.
	task.ForEach(hit, task.Unlimited, func(_ int, c *conn) { c.closeRevoked() })
	return s.drain(hit)
}

// Reintroduce must be called when ServerConfig.Roots has changed. It closes the
// connections of peers whose certificate is from an authority that was not trusted.
// When they connect again, the server may trust it.
func (s *Server) Reintroduce() {
	for _, c := range s.conns.listConnections() {
		if c.revokeIfUntrusted() {
			c.closeRevoked()
		}
	}
}

// closeRevoked closes a revoked connection, unless it still has to carry the answer to
// the delivery that revoked it.
func (c *conn) closeRevoked() {
	if !c.hasExemptCall() {
		c.abort()
		return
	}
	c.endCalls()
	time.AfterFunc(farewell, c.abort)
}

func (s *Server) drain(conns []*conn) error {
	ctx, cancel := context.WithTimeout(context.Background(), s.limits.Drain)
	defer cancel()
	var failed int
	for _, c := range conns {
		if c.awaitCalls(ctx.Done()) != nil {
			failed++
			s.log.Error("calls of a revoked peer still run", zap.Stringer("peer_node", c.peer.Identity.Node), zap.Stringer("remote", c.RemoteAddr()))
		}
	}
	if failed > 0 {
		return fmt.Errorf("revoke connections: %d connections: %w", failed, errDrain)
	}
	return nil
}

// farewell is how long a connection stays open that delivered the map which revokes
// it, so that the answer can leave.
const farewell = time.Second

type requestKey struct{}

// Effect runs fn, which makes the change that a mutating call orders. Right before
// that, it checks the caller against the current map again, and compares the stamp
// of the call with map and term. If the stamp is newer than the stored one, it is
// first written to disk. ctx is the context of the handler. While fn runs, no order
// with a newer stamp starts; changes with the same stamp may run at the same time.
func Effect(ctx context.Context, fn func() error) error {
	q, ok := ctx.Value(requestKey{}).(*Request)
	if !ok || !q.method.Mutating {
		return errors.New("make effect: not in a mutating call")
	}
	s := q.srv
	if err := s.storeNewerStamp(q); err != nil {
		return err
	}
	s.terms.RLock()
	defer s.terms.RUnlock()
	if err := s.reauthorizeCall(q); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("make effect: %w", err)
	}
	return fn()
}

// storeNewerStamp stores a newer stamp, after the last change by an older one has ended.
func (s *Server) storeNewerStamp(q *Request) error {
	if !q.Stamp.Newer(s.cfg.Terms.Highest()) {
		return nil
	}
	s.terms.Lock()
	defer s.terms.Unlock()
	if err := s.reauthorizeCall(q); err != nil {
		return err // a peer that is no longer the master raises nothing
	}
	if !q.Stamp.Newer(s.cfg.Terms.Highest()) {
		return nil
	}
	if err := s.cfg.Terms.Raise(q.Stamp); err != nil {
		return fmt.Errorf("remember stamp %s: %w", q.Stamp, err)
	}
	return nil
}

// reauthorizeCall checks against the current view whether the call may go on.
func (s *Server) reauthorizeCall(q *Request) error {
	view := s.cfg.View()
	grant := s.classify(view, q.conn)
	if e := grant.Allow(q.method, view, s.isFreshFor(q.method)); e != nil {
		return e
	}
	if q.conn.isRevoked() {
		return cluster.Errorf(cluster.CodeNotMaster, "the caller's role changed during the call")
	}
	if !q.method.Mutating {
		return nil
	}
	return q.Stamp.check(view.Map.At(), s.cfg.Terms.Highest())
}
