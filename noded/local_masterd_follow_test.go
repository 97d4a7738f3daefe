package noded

import (
	"context"
	"net"
	"net/http"
	"os"
	"testing"

	"rolekey/candmap"
	"rolekey/internal/paths"
	"rolekey/rpc"
)

// TestLockedSoonAfterTheStart: masterd is told of the cluster before it knows that its keys are
// locked. noded learns that all the same, and when they are unlocked.
func TestLockedSoonAfterTheStart(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	l, err := paths.ListenUnix(at.MasterdSock(), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalView, func(context.Context, *rpc.LocalViewReply) (any, error) {
		return rpc.LocalViewAnswer{Starting: true}, nil
	})
	says := make(chan rpc.LocalKeysReply, 1)
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalKeysState, func(context.Context, *struct{}) (any, error) { return <-says, nil })
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- rpc.ServeLocal(ctx, l, mux) }()
	defer func() { cancel(); <-ended }()

	masterd := newLocalMasterd(at, func(ctx context.Context, path string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	})
	defer masterd.Close()
	err = masterd.Tell(ctx, &candmap.View{}, true, func() bool { return true }, func(*candmap.View) rpc.LocalViewReply { return rpc.LocalViewReply{} })
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []rpc.LocalKeysReply{{Starting: true}, {Locked: true}, {Locked: true}, {}} {
		says <- r
		if masterd.LookLocked(ctx); masterd.Locked() != r.Locked {
			t.Errorf("masterd says %+v, and noded takes it for locked: %t", r, masterd.Locked())
		}
	}
	masterd.LookLocked(ctx) // asks no more, so it needs no answer
}
