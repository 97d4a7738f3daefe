package noded

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
)

// Revoke implements candmap.Effects: it closes the sockets of all whose tier
// changed, in both directions, and waits for their handlers in flight.
func (m *member) Revoke(ctx context.Context, old, next *candmap.View) {
	defer m.auditView(ctx, old, next) // words come after deeds
	m.ssh.Revoked(old, next)
	m.address.Poke()
	m.grants.Look()
	m.feed.Revoked(old, next)
	if old.Map != nil {
		now := m.cfg.now()
		m.logins.Revoke(sshd.Authorized(old.Map.Map), sshd.Authorized(next.Map.Map))
		m.logins.RevokePeople(sshd.ListPeopleOn(old.Map.Map, m.id.Node, now), m.denied.Filter(sshd.ListPeopleOn(next.Map.Map, m.id.Node, now)))
	}
	m.overruled.Follow(old, next)
	if m.candidate(old) && !m.candidate(next) {
		m.role.Lose()
	}
	m.revoke(old, next, m.log)
}

// Apply implements candmap.Effects: authorized_keys, and masterd if it acts for
// a candidate, follow before the map is acknowledged, and do not wait for one
// another. So do ssh's client files, but only when they change: whoever ordered
// the change may want to log in next. The files of services follow in the
// background, however many they are, unless the node departs.
func (m *member) Apply(ctx context.Context, next *candmap.View) error {
	m.evicted.Follow(next)
	rootsErr := m.followRoots(next) // masterd is told of them, too
	var wg task.Fanout
	var keysErr, sessionsErr, masterdErr, grantsErr error
	if m.isDeparting(next) {
		wg.Go(func() { grantsErr = task.Contain(m.grants.Lose) })
	}
	wg.Go(func() {
		// In this order: a login that comes between the two fails, or is found.
		keysErr = task.Contain(func() error { return m.upkeep.Authorize(ctx) })
		sessionsErr = m.logins.Settle(ctx)
	})
	if m.candidate(next) || !m.masterd.Idle() {
		limited, cancel := m.masterd.LimitWait(ctx)
		defer cancel()
		wg.Go(func() { masterdErr = m.tellMasterd(limited, next) })
	} // else followMasterd tells it
	wg.Wait()
	m.overruled.SaveProof()
	if m.ssh.FindClientDelay(next) == 0 { // else upkeep does it
		m.deriveClientFiles(ctx, next)
	}
	ownErr := errors.Join(m.finishRevoke(next), rootsErr, keysErr, sessionsErr, grantsErr)
	if ownErr == nil && masterdErr != nil {
		m.awaitsMasterd.Store(next)
	} else {
		m.awaitsMasterd.Store(nil)
	}
	return errors.Join(ownErr, masterdErr)
}

func (m *member) deriveClientFiles(ctx context.Context, v *candmap.View) {
	if err := task.Contain(func() error { return m.ssh.Derive(ctx, v, false) }); err != nil {
		m.log.Warn("SSH's client files do not follow the roster", zap.Error(err))
	}
}

// isDeparting reports whether a view has removed this node, admitted it anew or set it
// offline. The master asks all other nodes whether their services follow. For these it
// relies on the acknowledgement, so their files must be gone by then.
func (m *member) isDeparting(v *candmap.View) bool {
	if !v.Complete() {
		return false
	}
	n := m.id.Entry(v)
	return n == nil || n.Incarnation != m.id.Incarnation || n.Flags.Offline
}
