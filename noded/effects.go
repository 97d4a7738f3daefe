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

// Revoke implements candmap.Effects. It is the first of the two steps by which a new view takes effect
// on this machine; Apply is the second. The RPC server already authorizes new calls by next.
//
// Revoke closes the connections with every peer whose tier has changed, in both directions, and waits
// for that peer's running calls. It also records what old allowed and next does not: SSH keys, their
// sessions, and this node's own role. That comparison belongs here because Revoke sees every change of
// the view, whereas Apply gets only the newest view.
func (m *member) Revoke(ctx context.Context, old, next *candmap.View) {
	defer m.auditView(ctx, old, next) // last, so that it delays no revocation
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

// earlySweep is the time after which sessions end although authorized_keys is not replaced yet.
const earlySweep = 100 * time.Millisecond

// markRevokedLogins makes the next sweeps end the SSH sessions of the nodes and people whom old admits
// to this node and next does not. A person whom local root has denied counts as not admitted.
func (m *member) markRevokedLogins(old, next *candmap.Map) {
	now := m.cfg.now()
	isRevoked := m.logins.Revoke(sshd.Authorized(old), sshd.Authorized(next))
	before := sshd.ListPeopleOn(old, m.id.Node, now)
	after := m.denied.Filter(sshd.ListPeopleOn(next, m.id.Node, now))
	if m.logins.RevokePeople(before, after) || isRevoked {
		time.AfterFunc(earlySweep, m.logins.Wake)
	}
}

// Apply implements candmap.Effects. It does the work that must precede the acknowledgement of a map.
// Three parts run concurrently, so that a slow one does not delay the others:
//
//   - It writes authorized_keys, and then ends the sessions of revoked keys.
//   - It passes the view to masterd, if masterd may be acting for a candidate.
//   - It deletes the files of services, if the node departs. Otherwise they are updated in the background.
//
// Then it updates ssh's client files, because whoever ordered the change may want to log in next.
// They come last, so that no revocation waits while known_hosts is synced.
//
// A part that fails does not stop the others. After an error the view stays in force, the acknowledgement
// says that it is not enforced, and the keeper calls Apply again. So every part must be idempotent.
func (m *member) Apply(ctx context.Context, next *candmap.View) error {
	m.evicted.Follow(next)
	rootsErr := m.followRoots(next) // first, because masterd gets the authorities with the view

	var wg task.Fanout
	var keysErr, sessionsErr, masterdErr, grantsErr error
	if m.isDeparting(next) {
		wg.Go(func() { grantsErr = task.Contain(m.grants.Lose) })
	}
	wg.Go(func() {
		// The file comes first. Otherwise a revoked key could log in again after its sessions were ended.
		keysErr = task.Contain(func() error { return m.upkeep.Authorize(ctx) })
		sessionsErr = m.logins.Settle(ctx)
	})

	masterdMayAct := m.candidate(next) || !m.masterd.Idle()
	if masterdMayAct { // otherwise followMasterd passes the view on later
		limited, cancel := m.masterd.LimitWait(ctx)
		defer cancel()
		wg.Go(func() { masterdErr = m.tellMasterd(limited, next) })
	}

	wg.Wait()
	m.overruled.SaveProof()
	if m.ssh.FindClientDelay(next) == 0 { // otherwise package upkeep writes them after the delay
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

// isDeparting reports whether a view has removed this node, admitted it anew or set it offline. The
// master does not ask such a node about the files of its services. It relies on the acknowledgement, so
// the files must be gone by then.
func (m *member) isDeparting(v *candmap.View) bool {
	if !v.Complete() {
		return false
	}
	n := m.id.Entry(v)
	return n == nil || n.Incarnation != m.id.Incarnation || n.Flags.Offline
}
