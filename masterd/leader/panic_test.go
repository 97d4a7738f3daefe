package leader

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestPanicFailsThePublication: success without missed nodes would say that a revocation is in force.
// The panic is also logged, because the caller may have left.
func TestPanicFailsThePublication(t *testing.T) {
	for step, damage := range map[string]func(*Leader){
		"signing":  func(l *Leader) { close(l.publishing) },
		"delivery": func(l *Leader) { close(l.delivering) },
	} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			r := newIdleReign(t, lab)
			core, logged := observer.New(zap.ErrorLevel)
			r.l.push.log = zap.New(core)
			damage(r.l)

			_, err := r.l.publishMap(t.Context(), lab.S.Head().Version, "", true, nil)

			if signing := r.l.signing.Load(); err == nil || signing != 0 || logged.Len() != 1 {
				t.Errorf("%s: got the error %v, %d maps being signed and %d log lines; want an error, 0 and 1",
					step, err, signing, logged.Len())
			}
		})
	}
}

func TestRootKeysAreRequestedAgainAfterAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newIdleReign(t, labOf(t, 0, 120))
		core, logged := observer.New(zap.ErrorLevel)
		r.l.push.log = zap.New(core)
		r.l.push.contacts.noteAnswer(statetest.ID(1), rpc.MapAck{Version: r.l.getPublishedMap().At(), Fresh: true}, r.l.now(), 0)
		r.l.cfg.Nodes = nil // each request panics

		ctx, cancel := context.WithTimeout(t.Context(), 2*rootKeysRetry-time.Second)
		defer cancel()
		_ = r.l.followRootKeys(ctx)

		if got := logged.Len(); got != 2 {
			t.Errorf("got %d failed requests, want 2", got)
		}
	})
}
