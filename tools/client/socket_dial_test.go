package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"rolekey/internal/paths"
	"rolekey/rpc"
)

// listen returns a socket on which nobody accepts connections yet.
func listen(t *testing.T) (net.Listener, string) {
	path := filepath.Join(t.TempDir(), "masterd.sock")
	l, err := paths.ListenUnix(path, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, path
}

func TestFrozenDaemon(t *testing.T) {
	_, path := listen(t)
	s := socket{path, 20 * time.Millisecond}
	dialEarlier := func(ctx context.Context) (net.Conn, error) {
		conn, err := paths.DialUnix(ctx, path)
		return &daemonConn{conn, socket{path, time.Second}}, err
	}
	for sent, dial := range map[bool]func(context.Context) (net.Conn, error){false: s.dial, true: dialEarlier} {
		frozenPaths.Clear()
		err := rpc.NewLocalClient(dial).Do(t.Context(), http.MethodPost, "/", nil, nil)
		if frozen, ok := errors.AsType[*FrozenError](err); !ok || *frozen != (FrozenError{"masterd", sent}) {
			t.Errorf("sent %t: %v", sent, err)
		}
	}
}

// silentConn lets some reads time out at once.
type silentConn struct {
	net.Conn
	timeouts int
}

func (c *silentConn) SetReadDeadline(at time.Time) error {
	if c.timeouts--; c.timeouts >= 0 {
		at = time.Unix(1, 0)
	}
	return c.Conn.SetReadDeadline(at)
}

func TestLongCallGoesOn(t *testing.T) {
	l, path := listen(t)
	go rpc.ServeLocal(t.Context(), l, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			t.Errorf("the handler gets %s", r.Method)
		}
	}))
	client := rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) {
		conn, err := paths.DialUnix(ctx, path)
		return &daemonConn{&silentConn{conn, 5}, socket{path, time.Minute}}, err
	})
	defer client.Close()
	if err := client.Do(t.Context(), http.MethodPost, "/", nil, nil); err != nil {
		t.Error(err)
	}
}
