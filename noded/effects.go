package noded

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
)

// Revoke implements candmap.Effects. It is the first of the two steps by which a new view (map and
// roster) takes effect on this machine; Apply is the second. When Revoke is called, the RPC server is
// already authorizing calls against the new view.
//
// Revoke closes the incoming and outgoing connections of every peer whose privilege level has changed,
// and waits for that peer's running calls. It also compares the two views and records what has been
// revoked: SSH keys, their sessions, and this node's own role. That comparison belongs here because
// Revoke sees every change of the view, whereas Apply gets only the newest view.
func (m *member) Revoke(ctx context.Context, old, next *candmap.View) {
	defer m.auditView(ctx, old, next) // log last, so that logging cannot delay a revocation

	m.ssh.Revoked(old, next)
	m.address.Poke()
	m.grants.Look()
	m.feed.Revoked(old, next)
	if old.Map != nil {
		m.markRevokedLogins(old.Map.Map, next.Map.Map)
	}
	m.overruled.Follow(old, next)

	isDemoted := m.candidate(old) && !m.candidate(next)
	if isDemoted {
		m.role.Lose()
	}

	m.revoke(old, next, m.log)
}

// earlyCleanup is the delay after which revoked SSH sessions are closed even if authorized_keys has not
// been rewritten yet.
const earlyCleanup = 100 * time.Millisecond

// markRevokedLogins compares two maps to find the nodes and people that have lost SSH access to this
// node, and schedules the termination of their sessions. A person blocked by "noded deny" is treated as
// absent from the newer map.
func (m *member) markRevokedLogins(old, next *candmap.Map) {
	now := m.cfg.now()
	isRevoked := m.logins.Revoke(sshd.Authorized(old), sshd.Authorized(next))
	before := sshd.ListPeopleOn(old, m.id.Node, now)
	after := m.denied.Filter(sshd.ListPeopleOn(next, m.id.Node, now))
	if m.logins.RevokePeople(before, after) || isRevoked {
		time.AfterFunc(earlyCleanup, m.logins.Wake)
	}
}

// Apply implements candmap.Effects. It does the work that must be finished before this node
// acknowledges a map. Three parts run concurrently, so that a slow one does not delay the others:
//
//   - It writes authorized_keys, and then ends the sessions of revoked keys.
//   - It passes the view (map and roster) to masterd, if masterd may be acting as a candidate.
//   - It deletes the files granted to services, if the node was removed, re-added or set offline.
//     Otherwise those files are updated in the background.
//
// Then Apply updates ssh's client files, because whoever requested the change may want to log in next.
// These files come last, so that syncing known_hosts cannot delay a revocation.
//
// A part that fails does not stop the others. After an error the node keeps using the new view, but its
// acknowledgement says that enforcement is incomplete. The candmap.Keeper then calls Apply again, so
// every part must be idempotent.
func (m *member) Apply(ctx context.Context, next *candmap.View) error {
	m.evicted.Follow(next)
	// Update the trusted CA certificates first, because they are sent to masterd along with the view.
	rootsErr := m.followRoots(next)

	var wg task.Fanout
	var keysErr, sessionsErr, masterdErr, grantsErr error
	if m.isDeparting(next) {
		wg.Go(func() { grantsErr = task.Contain(m.grants.Lose) })
	}
	wg.Go(func() {
		// Write authorized_keys first. Otherwise a revoked key could log in again after its sessions
		// were ended.
		keysErr = task.Contain(func() error { return m.upkeep.Authorize(ctx) })
		sessionsErr = m.logins.EndAllRevoked(ctx)
		if keysErr == nil && sessionsErr == nil {
			m.logins.NoteEnforced(next.At())
		}
	})

	masterdMayAct := m.candidate(next) || !m.masterd.Idle()
	if masterdMayAct { // an idle masterd gets the view later, from followMasterd
		limited, cancel := m.masterd.LimitWait(ctx)
		defer cancel()
		wg.Go(func() { masterdErr = m.tellMasterd(limited, next) })
	}

	wg.Wait()
	m.overruled.SaveProof()
	// If the update of ssh's client files can be postponed, leave it to the sshfiles.Reconciler.
	if m.ssh.FindClientDelay(next) == 0 {
		m.deriveClientFiles(ctx, next)
	}

	ownErr := errors.Join(m.finishRevoke(next), rootsErr, keysErr, sessionsErr, grantsErr)
	onlyMasterdLags := ownErr == nil && masterdErr != nil
	if onlyMasterdLags {
		m.awaitsMasterd.Store(next)
	} else {
		m.awaitsMasterd.Store(nil)
	}

	return errors.Join(ownErr, masterdErr)
}

// deriveClientFiles updates known_hosts and ssh's configuration. They grant no access to this node, so a
// failure is only logged.
func (m *member) deriveClientFiles(ctx context.Context, v *candmap.View) {
	if err := task.Contain(func() error { return m.ssh.Derive(ctx, v, false) }); err != nil {
		m.log.Warn("SSH's client files do not follow the roster", zap.Error(err))
	}
}

// isDeparting reports whether v shows that this node was removed, re-added or set offline. Such a node
// must delete the files granted to its services before it acknowledges the map. The master relies on
// the acknowledgement, and does not check those files separately.
func (m *member) isDeparting(v *candmap.View) bool {
	if !v.Complete() {
		return false
	}
	n := m.id.Entry(v)
	return n == nil || n.Incarnation != m.id.Incarnation || n.Flags.Offline
}
