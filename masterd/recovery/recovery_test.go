package recovery

import (
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/bootstrap/bootstraptest"
	"rolekey/masterd/vault"
	"rolekey/rpc"
)

// lone is the only candidate of a cluster, and the cluster's recovery key.
type lone struct {
	at    paths.Layout
	view  rpc.LocalViewReply
	key   ed25519.PrivateKey
	now   time.Time
	crash string // the step that fails
}

var errCrash = errors.New("crash")

func newLone(t *testing.T) *lone {
	t.Helper()
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	l := &lone{at: bootstraptest.Layout(t), key: key, now: time.Now()}
	r := bootstraptest.Request(t)
	r.Recovery = candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(pub)}}
	l.view = *bootstraptest.CreateCluster(t, l.at, r)
	return l
}

// start is a masterd that starts on the files that lie there.
func (l *lone) start(t *testing.T) *Recovery {
	t.Helper()
	r := New(Config{
		Paths: l.at, Vault: vault.New(vault.LockConfig{Paths: l.at}), Log: zap.NewNop(),
		Now: func() time.Time { l.now = l.now.Add(time.Second); return l.now },
		Crash: func(step string) error {
			if l.crash != "" && strings.HasPrefix(step, l.crash) {
				return errCrash
			}
			return nil
		},
	})
	if err := r.Resume(); err != nil {
		t.Fatal(err)
	}
	return r
}

func (l *lone) plan(t *testing.T, r *Recovery) []byte {
	t.Helper()
	reply, err := r.Plan(&rpc.ReviveRequest{View: l.view}, r.StateOnDisk)
	if err != nil {
		t.Fatal(err)
	}
	return reply.Payload
}

func (l *lone) commit(t *testing.T, r *Recovery, payload []byte) (rpc.ReviveReply, error) {
	t.Helper()
	sig, err := candmap.SignMap(l.key, payload)
	if err != nil {
		t.Fatal(err)
	}
	return r.Commit(&rpc.ReviveRequest{View: l.view, RecoverRequest: rpc.RecoverRequest{Payload: payload, Signatures: []candmap.Signature{sig}}})
}

// TestG3OneOfferForAVersion: the recovery keys never sign two maps of one version.
func TestG3OneOfferForAVersion(t *testing.T) {
	l := newLone(t)
	first := l.plan(t, l.start(t))
	for range 3 {
		if again := l.plan(t, l.start(t)); string(again) != string(first) {
			t.Fatal("asked again, this node offers another map of the same version")
		}
	}
	if _, err := l.commit(t, l.start(t), append([]byte{' '}, first...)); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("a map that was never offered: %v", err)
	}
	if _, err := l.start(t).Commit(&rpc.ReviveRequest{View: l.view, RecoverRequest: rpc.RecoverRequest{Payload: first}}); cluster.CodeOf(err) != cluster.CodeBadSignature {
		t.Errorf("without the recovery key: %v", err)
	}
}

// TestG7CommitInterrupted: a crash leaves the old state, or Resume completes the new one.
func TestG7CommitInterrupted(t *testing.T) {
	for _, step := range []string{"commit", "exchange snapshots", "exchange raft"} {
		l := newLone(t)
		payload := l.plan(t, l.start(t))
		l.crash = step
		if _, err := l.commit(t, l.start(t), payload); !errors.Is(err, errCrash) {
			t.Fatalf("%s: %v", step, err)
		}
		l.crash = ""
		r := l.start(t)
		if _, ok := r.Committed(); ok != (step != "commit") {
			t.Fatalf("%s: committed %t", step, ok)
		}
		if step == "commit" {
			if _, err := l.commit(t, r, payload); err != nil {
				t.Fatalf("%s: once more: %v", step, err)
			}
		}
		l.inForce(t, r, payload)
	}
}

// inForce checks that the recovered state lies here, and its map waits for noded.
func (l *lone) inForce(t *testing.T, r *Recovery, payload []byte) {
	t.Helper()
	old, err := candmap.Genesis(l.view.Map, l.view.Map.Hash())
	if err != nil {
		t.Fatal(err)
	}
	news := r.News(l.view.Map)
	if news == nil || string(news.Maps[0].Payload) != string(payload) || !r.Awaits(old) {
		t.Fatal("noded does not get the recovered map")
	}
	next, err := candmap.Follow(old, news.Maps[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Vault.Open(contextOf(l.view)); err != nil {
		t.Fatal(err)
	}
	if s, _, err := r.StateOnDisk(r.Vault.Keyring()); err != nil || s.Head().Version != next.At() {
		t.Errorf("the state on disk is not the recovered one: %v", err)
	}
	r.Finish(old)
	if _, ok := r.Committed(); !ok {
		t.Error("the map was forgotten before noded held it")
	}
	r.Finish(next)
	if _, ok := r.Committed(); ok || r.Awaits(old) {
		t.Error("noded holds the map, and this node still waits")
	}
	if _, ok := l.start(t).Committed(); ok {
		t.Error("after a start it is back")
	}
}
