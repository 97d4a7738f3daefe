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

// This comment proves that no call authorized by an old map continues after Revoke.
//
// Let S be the moment at which the caller installs the new view (map and roster). The caller then calls
// Revoke; let R be the moment at which Revoke returns nil. Claim: if a peer's access tier differs
// between the two views, then after R none of its calls that the old view allowed is running, and no
// change by such a call is running or begins.
//
//  1. A connection is registered before it is checked, and stays registered until its
//     socket is closed and its last call has ended. Revoke lists the registry after S.
//     Every connection is either in that list or registered later. A connection that is
//     registered later also reads the view later, so it is checked against the new view.
//  2. If the handshake of a listed connection has not reached conn.verify, it is checked
//     after recheckTier has released conn.mu. That is after S, so it is checked against
//     the new view. recheckTier checks every other listed connection again under the same
//     lock. If the tier has changed, recheckTier marks the connection revoked, and
//     conn.beginCall refuses later calls.
//  3. Calls that began before the connection was marked are counted in conn.calls, and
//     Revoke waits until they have ended. A change runs within its call. So every change
//     that Effect allowed under the old view has ended at R, and Effect checks later
//     changes against the new view.
//
// Peers share no lock. A call that hangs, for example on a dead disk, delays only a Revoke that waits
// for it, and for at most Limits.Drain. Revoke then returns an error, so it never reports success
// without having seen the calls end. Revoke does not wait for a connection whose tier is unchanged,
// because its calls are still allowed.
//
// There is one exception: Revoke does not wait for the call that delivered the new view, because that
// call's handler is running Revoke. This is safe, because the call changes only the map, and the map's
// own signatures authorize that change. The call becomes exempt only after its body has been read, so
// no peer can prolong it. Its connection is marked like the others, and is closed when the reply has
// been sent, or after a second.

// Revoke rechecks all open connections against ServerConfig.Evicted and the new view, the parameter
// next. ServerConfig.View must already return the new view. Revoke closes the sockets of all peers
// whose access tier has changed, up or down, and waits for their calls in flight. It returns an error
// if some of these calls are still running after Limits.Drain.
func (s *Server) Revoke(_, next *candmap.View) error {
	var hit []*conn
	for _, c := range s.conns.listConnections() {
		if c.recheckTier(next) {
			hit = append(hit, c)
		}
	}
	// Close all sockets before waiting for any calls, so that a slow connection does not keep the
	// others open.
	task.ForEach(hit, task.Unlimited, func(_ int, c *conn) { c.closeRevoked() })
	return s.drain(hit)
}

// Reintroduce must be called when ServerConfig.Roots has changed. It closes the connections of peers
// whose certificate came from a CA that was not trusted at the time. When they reconnect, their
// certificates are verified against the new CAs.
func (s *Server) Reintroduce() {
	for _, c := range s.conns.listConnections() {
		if c.revokeIfUntrusted() {
			c.closeRevoked()
		}
	}
}

// closeRevoked closes a revoked connection. If the connection is delivering a map, it cancels the other
// calls but delays the close briefly, so that the delivery can still be acknowledged.
func (c *conn) closeRevoked() {
	if !c.hasExemptCall() {
		c.abort()
		return
	}
	c.endCalls()
	time.AfterFunc(revokedCloseDelay, c.abort)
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

// revokedCloseDelay applies when a peer delivers a map that revokes the peer's own connection. The
// connection stays open this long, so that the acknowledgement can be sent.
const revokedCloseDelay = time.Second

type requestKey struct{}

// Effect runs fn, which makes the change that a mutating call requests. ctx must be the handler's
// context. Immediately before running fn, Effect authorizes the caller against the current map again,
// and checks that the call's Stamp (map version and raft term) is not outdated. A stamp that is newer
// than the stored one is first written to disk.
//
// While fn runs, no change with a newer stamp can start. Changes with the same stamp may run
// concurrently.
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

// storeNewerStamp persists q.Stamp if it is newer than the stored stamp. It first waits until running
// changes, which have older stamps, have finished.
func (s *Server) storeNewerStamp(q *Request) error {
	if !q.Stamp.Newer(s.cfg.Terms.Highest()) {
		return nil
	}

	s.terms.Lock()
	defer s.terms.Unlock()

	if err := s.reauthorizeCall(q); err != nil {
		return err // a caller that has lost the master role must not advance the stored stamp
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
