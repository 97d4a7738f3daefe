package noded

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"time"

	"rolekey/candmap"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// told records the last view (verified map) that masterd has confirmed, and which masterd process
// confirmed the view. The process is identified by its socket file.
type told struct {
	socket fileID
	view   *candmap.View
}

type fileID struct {
	dev, ino uint64
	sec, ns  int64
}

// Tell sends the view v (the verified map) to masterd, and waits until masterd enforces it. It returns
// nil if masterd is not running: masterd then enforces nothing, and gets the view at startup.
//
// The argument "acts" is true if v lists this node as a candidate. The callback "current" reports
// whether v is still in force. The callback "reply" builds the message to send. It receives the last
// view that this masterd process has confirmed, or nil.
func (l *localMasterd) Tell(ctx context.Context, v *candmap.View, acts bool, current func() bool, reply func(since *candmap.View) rpc.LocalViewReply) error {
	if acts {
		l.MayAct()
	}
	err := l.sendView(ctx, v, reply)
	if err == nil && !acts {
		l.markIdle(current)
	}
	return err
}

// LimitWait returns a context for Tell, which has a short timeout if the last attempt to send masterd a
// view timed out. Otherwise a hanging masterd would delay this node's acknowledgements of maps so much
// that the master would consider noded dead, too.
func (l *localMasterd) LimitWait(ctx context.Context) (context.Context, context.CancelFunc) {
	if l.unresponsive.Load() {
		return context.WithTimeout(ctx, slack.Add(sendViewTimeout)/8)
	}
	return context.WithCancel(ctx)
}

func (l *localMasterd) sendView(ctx context.Context, v *candmap.View, reply func(since *candmap.View) rpc.LocalViewReply) error {
	ctx, cancel := slack.WithTimeout(ctx, sendViewTimeout)
	defer cancel()

	select {
	case l.sendLock <- struct{}{}:
		defer func() { <-l.sendLock }()
	case <-ctx.Done():
		return errors.New("masterd on this node did not confirm the map: it is busy with an earlier one")
	}

	socket, ok := l.socket()
	if !ok {
		l.setConfirmed(told{})
		l.recordLockState(false, false)
		l.auditFails.Store(false)
		l.unresponsive.Store(false)
		return nil
	}

	now := told{socket, v}
	var answer rpc.LocalViewAnswer
	view := reply(l.lastConfirmedView(socket))
	err := l.client.Do(ctx, http.MethodPost, rpc.LocalView+"?origin="+view.Origin.UTC().Format(time.RFC3339Nano), view, &answer)
	l.unresponsive.Store(err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded))

	if err == nil {
		l.setConfirmed(now)
		l.recordLockState(answer.Locked, answer.Starting)
		l.auditFails.Store(answer.AuditFails)
		if answer.Recovered != nil {
			l.offered.Store(answer.Recovered)
		}
		if answer.News != nil {
			l.news.Store(answer.News)
		}
		return nil
	}

	l.setConfirmed(told{})
	if isNotRunning(err) {
		return nil
	}
	return fmt.Errorf("masterd on this node did not confirm the map: %w", err)
}

func (l *localMasterd) setConfirmed(t told) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.told = t
}

// lastConfirmedView returns the last view that the masterd process behind the socket has
// confirmed, or nil.
func (l *localMasterd) lastConfirmedView(socket fileID) *candmap.View {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.told.socket != socket {
		return nil
	}
	return l.told.view
}

// Locked reports whether masterd, according to its latest answer, is waiting for somebody to unlock
// this candidate's keys.
func (l *localMasterd) Locked() bool { return l.locked.Load() }

// recordLockState records from masterd's answer whether its keys are locked and whether it is still starting.
func (l *localMasterd) recordLockState(locked, starting bool) {
	l.locked.Store(locked)
	l.needsLockCheck.Store(locked || starting)
}

// LookLocked refreshes the results of Locked and IsAuditFailing by querying masterd. It does nothing unless,
// at its last answer, masterd was locked, still starting, or unable to write its audit log.
func (l *localMasterd) LookLocked(ctx context.Context) {
	if !l.needsLockCheck.Load() && !l.auditFails.Load() {
		return
	}
	ctx, cancel := slack.WithTimeout(ctx, sendViewTimeout)
	defer cancel()

	switch reply, err := l.Keys(ctx); {
	case err == nil:
		l.recordLockState(reply.Locked, reply.Starting)
		l.auditFails.Store(reply.AuditFails)
	case isNotRunning(err):
		l.auditFails.Store(false)
	}
}

// MayAct records that masterd is being given a map that lists this node as a candidate, so that Idle
// returns false.
func (l *localMasterd) MayAct() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acts = true
}

// markIdle records that masterd has confirmed a view in which this node is not a candidate. It does so
// only if the callback reports that this view is still the latest, because MayAct may already have been
// called for a newer view.
func (l *localMasterd) markIdle(newest func() bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acts = l.acts && !newest()
}

// Idle reports whether masterd has nothing to enforce. masterd becomes idle when it confirms a map in
// which this node is not a candidate. It stays idle until it is given a map that lists this node as a
// candidate.
func (l *localMasterd) Idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told.view != nil && !l.acts
}

func (l *localMasterd) hasConfirmed(t told) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told == t
}

// Untold reports whether the view v still has to be sent to masterd. That is the case until masterd
// confirms v, and again after masterd restarts. Untold returns false if masterd's socket does not
// exist.
func (l *localMasterd) Untold(v *candmap.View) bool {
	socket, ok := l.socket()
	return ok && !l.hasConfirmed(told{socket, v})
}

// Forget sends masterd an empty view, which makes it forget the cluster. It returns nil if masterd is
// not running.
func (l *localMasterd) Forget(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	select {
	case l.sendLock <- struct{}{}:
		defer func() { <-l.sendLock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	l.setConfirmed(told{})
	err := l.client.Do(ctx, http.MethodPost, rpc.LocalView, rpc.LocalViewReply{}, nil)
	if isNotRunning(err) {
		return nil
	}
	return err
}

// socket returns the identity of masterd's socket file, or false if there is none. masterd recreates
// the socket at each start, so the result identifies one masterd process.
func (l *localMasterd) socket() (fileID, bool) {
	var st syscall.Stat_t
	if err := syscall.Lstat(l.at.MasterdSock(), &st); err != nil {
		return fileID{}, false
	}
	return fileID{uint64(st.Dev), st.Ino, int64(st.Ctim.Sec), int64(st.Ctim.Nsec)}, true
}
