package localmasterd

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

// told is what masterd was told last, and which run of it.
type told struct {
	socket fileID
	view   *candmap.View
}

type fileID struct {
	dev, ino uint64
	sec, ns  int64
}

// Tell gives masterd the view, and returns when masterd enforces it. A masterd that
// does not run enforces nothing, and is told when it starts. acts says whether the
// view names this node a candidate, and current whether it is still in force. reply
// describes this node for a masterd that confirmed the view since last, or none.
func (l *Masterd) Tell(ctx context.Context, v *candmap.View, acts bool, current func() bool, reply func(since *candmap.View) rpc.LocalViewReply) error {
	if acts {
		l.MayAct()
	}
	err := l.tell(ctx, v, reply)
	if err == nil && !acts {
		l.rests(current)
	}
	return err
}

// LimitWait shortens the time for Tell while masterd is silent. Otherwise the node's acknowledgements
// would come so late that the master takes noded for dead, too.
func (l *Masterd) LimitWait(ctx context.Context) (context.Context, context.CancelFunc) {
	if l.silent.Load() {
		return context.WithTimeout(ctx, slack.Add(tellTime)/8)
	}
	return context.WithCancel(ctx)
}

func (l *Masterd) tell(ctx context.Context, v *candmap.View, reply func(since *candmap.View) rpc.LocalViewReply) error {
	ctx, cancel := slack.WithTimeout(ctx, tellTime)
	defer cancel()

	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return errors.New("masterd on this node did not confirm the map: it is busy with an earlier one")
	}

	socket, ok := l.socket()
	if !ok {
		l.remember(told{})
		l.hear(false, false)
		l.silent.Store(false)
		return nil
	}

	now := told{socket, v}
	var answer rpc.LocalViewAnswer
	view := reply(l.lastConfirmedView(socket))
	err := l.client.Do(ctx, http.MethodPost, rpc.LocalView+"?origin="+view.Origin.UTC().Format(time.RFC3339Nano), view, &answer)
	l.silent.Store(err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded))

	if err == nil {
		l.remember(now)
		l.hear(answer.Locked, answer.Starting)
		if answer.Recovered != nil {
			l.offered.Store(answer.Recovered)
		}
		if answer.News != nil {
			l.news.Store(answer.News)
		}
		return nil
	}

	l.remember(told{})
	if absent(err) {
		return nil
	}
	return fmt.Errorf("masterd on this node did not confirm the map: %w", err)
}

func (l *Masterd) remember(t told) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.told = t
}

// lastConfirmedView returns the last view that the masterd process behind the socket has
// confirmed, or nil.
func (l *Masterd) lastConfirmedView(socket fileID) *candmap.View {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.told.socket != socket {
		return nil
	}
	return l.told.view
}

// Locked reports whether masterd waits for somebody to unlock the keys of this candidate, as
// far as it has said.
func (l *Masterd) Locked() bool { return l.locked.Load() }

// hear notes what masterd says of its keys.
func (l *Masterd) hear(locked, starting bool) {
	l.locked.Store(locked)
	l.unsure.Store(locked || starting)
}

// LookLocked asks a masterd that was locked whether it still is, and one that was starting
// whether it is locked.
func (l *Masterd) LookLocked(ctx context.Context) {
	if !l.unsure.Load() {
		return
	}
	ctx, cancel := slack.WithTimeout(ctx, tellTime)
	defer cancel()
	if reply, err := l.Keys(ctx); err == nil {
		l.hear(reply.Locked, reply.Starting)
	}
}

// MayAct notes that masterd is given a view that names this node a candidate.
func (l *Masterd) MayAct() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acts = true
}

// rests notes that masterd has confirmed a view by which it has nothing to do,
// if that is the newest: of a newer one it may have been noted that it acts.
func (l *Masterd) rests(newest func() bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acts = l.acts && !newest()
}

// Idle reports whether masterd has confirmed that this node is no candidate, and
// was given no other view since. It enforces nothing then.
func (l *Masterd) Idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told.view != nil && !l.acts
}

func (l *Masterd) knows(t told) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told == t
}

// Untold reports whether masterd has not confirmed this view, or was started
// anew since.
func (l *Masterd) Untold(v *candmap.View) bool {
	socket, ok := l.socket()
	return ok && !l.knows(told{socket, v})
}

// Forget makes masterd forget the cluster.
func (l *Masterd) Forget(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, workTime)
	defer cancel()
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	l.remember(told{})
	err := l.client.Do(ctx, http.MethodPost, rpc.LocalView, rpc.LocalViewReply{}, nil)
	if absent(err) {
		return nil
	}
	return err
}

// socket identifies one run of masterd: each makes its socket anew.
func (l *Masterd) socket() (fileID, bool) {
	var st syscall.Stat_t
	if err := syscall.Lstat(l.at.MasterdSock(), &st); err != nil {
		return fileID{}, false
	}
	return fileID{uint64(st.Dev), st.Ino, int64(st.Ctim.Sec), int64(st.Ctim.Nsec)}, true
}
