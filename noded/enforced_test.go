package noded

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/noded/logins"
	"rolekey/pki"
	"rolekey/rpc"
)

// reopenIdle stops noded and returns a member without background work, so that only Revoke and Apply act.
func (h *host) reopenIdle() *member {
	h.t.Helper()
	id := h.member().id
	h.stop()

	m, err := h.d.newMember(h.t.Context(), id)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { _ = m.close() })
	return m
}

func (w *world) deliverTo(m *member) candmap.Ack {
	w.mu.Lock()
	delivery := rpc.MapDelivery{Maps: slices.Clone(w.chain), Docs: w.docs()}
	w.mu.Unlock()

	ack, err := m.feed.Deliver(w.t.Context(), &delivery)
	if err != nil {
		w.t.Errorf("delivery: got %v, want no error", err)
	}
	return ack
}

// holdCall starts a call of a candidate whose handler ignores the revocation. finish ends it.
func holdCall(w *world, m *member, from *host) (finish func()) {
	ctx := w.t.Context()
	w.check(m.server.Close())
	listeners, err := m.cfg.listen(ctx, m.id.Ports.Noded)
	w.check(err)
	m.server, err = rpc.NewServer(rpc.ServerConfig{
		Listeners:   listeners,
		Certificate: m.certs.Server.TLS,
		Roots:       m.certs.Roots,
		View:        m.view,
		Fresh:       func() bool { return true },
		Terms:       m.terms,
		Limits:      rpc.Limits{Drain: time.Millisecond},
	})
	w.check(err)

	began, ended := make(chan struct{}), make(chan error, 1)
	held, release := context.WithCancel(ctx)
	m.server.Handle(rpc.MethodState, func(context.Context, *rpc.Request) (any, error) {
		close(began)
		<-held.Done()
		return rpc.NodeState{}, nil
	})

	var wg sync.WaitGroup
	w.t.Cleanup(wg.Wait)
	caller := w.caller(from.masterd.certificate)
	wg.Go(func() { _ = m.server.Run(ctx) })
	wg.Go(func() { ended <- caller.Call(ctx, nodedOf(m.id.Node), rpc.MethodState, "", nil, new(rpc.NodeState)) })
	select {
	case <-began:
	case err := <-ended:
		w.t.Errorf("got %v, want a running call", err)
	}

	return func() {
		release()
		from.poll("the call has ended", func() bool { return m.server.Revoke(nil, m.view()) == nil })
	}
}

// TestG4FailedPartIsNotEnforced: each part of Apply withholds "enforced" by itself, until it succeeds.
func TestG4FailedPartIsNotEnforced(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"calls", "authorities", "keys", "sessions", "grants", "masterd", "demoted masterd"} {
		t.Run(part, func(t *testing.T) {
			w, _ := founded(t)
			peer := joined(t, w)
			w.promote(peer, false)
			h := newSlowDeletion(t, w)
			h.release()
			isMasterd := strings.HasSuffix(part, "masterd")
			if isMasterd {
				w.promote(h.host, false)
			}

			m := h.reopenIdle()
			var failing string
			m.crash = func(step string) error {
				if step == failing {
					return errLost
				}
				return nil
			}
			if part == "masterd" { // it is idle until the promotion arrives
				w.check(m.tellMasterd(t.Context(), m.view()))
			} else {
				w.deliverTo(m)
			}

			mend := func() { failing = "" }
			switch part {
			case "calls":
				mend = holdCall(w, m, peer)
			case "authorities":
				foreign, err := pki.NewCA(ct.Cluster, "other.example", time.Now())
				w.check(err)
				w.settle(candmap.Settings{Name: "dev.example", CA: [][]byte{foreign.Cert.Raw}}, func(*candmap.Map) {})
				mend = func() { h.grants.publish(func() {}) }
			case "keys":
				path := h.cfg.SSH.AuthorizedKeys
				w.check(errors.Join(os.Remove(path), os.Mkdir(path, 0o700)))
				mend = func() { w.check(os.Remove(path)) }
			case "sessions":
				failing = "sweep"
			case "grants":
				failing = "remove app"
				w.next(func(*candmap.Map) {
					w.nodes = slices.DeleteFunc(w.nodes, func(n candmap.RosterNode) bool { return n.UUID == m.id.Node })
				})
			case "demoted masterd":
				w.demote(m.id.Node)
			}
			if isMasterd {
				h.masterd.setFail(func(string) error { return errLost })
				mend = func() { h.masterd.setFail(nil) }
			}

			w.demote(peer.member().id.Node)
			if ack := w.deliverTo(m); ack.Enforced || ack.Version != w.at() {
				t.Errorf("got %+v, want version %v, not enforced", ack, w.at())
			}
			if got := m.awaitsMasterd.Load() != nil; got != isMasterd {
				t.Errorf("only masterd lags: got %t, want %t", got, isMasterd)
			}

			mend()
			if ack := w.deliverTo(m); !ack.Enforced || m.awaitsMasterd.Load() != nil {
				t.Errorf("after the repair: got %+v, want an enforced map and no wait for masterd", ack)
			}
		})
	}
}

func TestG4LaggingMasterdHidesNoFailure(t *testing.T) {
	t.Parallel()
	w, h := founded(t)
	m := h.reopenIdle()
	path := h.cfg.SSH.AuthorizedKeys
	w.check(errors.Join(os.Remove(path), os.Mkdir(path, 0o700)))
	h.masterd.setFail(func(string) error { return errLost })

	w.next(func(*candmap.Map) {})
	if ack := w.deliverTo(m); m.awaitsMasterd.Load() != nil {
		t.Errorf("got that only masterd lags, want the key file to count: %q", ack.Problems)
	}
}

// TestG4SweepDoesNotWaitForTheDisk: revoked sessions are ended even if Apply never gets to them.
func TestG4SweepDoesNotWaitForTheDisk(t *testing.T) {
	t.Parallel()
	_, h := founded(t)
	m := h.reopenIdle()
	withAlice := ct.Map(1)
	ct.SetPeople(withAlice, ct.Person("alice", 1))
	makeView := func(of *candmap.Map) *candmap.View {
		return &candmap.View{Map: &candmap.Verified{Map: of}, Roster: m.view().Roster}
	}

	for lost, old := range map[string]*candmap.Map{"a node": ct.Map(1, 2), "a person": withAlice, "nobody": ct.Map(1)} {
		synctest.Test(t, func(t *testing.T) {
			var swept atomic.Bool
			m.logins = logins.New(logins.Config{
				File: t.TempDir() + "/sweep.json",
				Step: func(string) error { swept.Store(true); return errLost },
				Log:  zap.NewNop(),
			})
			m.logins.UseProcesses("/nonexistent")
			go func() { _ = m.logins.Run(t.Context()) }()
			synctest.Wait()

			m.Revoke(t.Context(), makeView(old), makeView(ct.Map(1)))
			<-time.After(earlyCleanup)
			synctest.Wait()
			if got, want := swept.Load(), lost != "nobody"; got != want {
				t.Errorf("%s loses access: got a sweep: %t, want %t", lost, got, want)
			}
		})
	}
}
