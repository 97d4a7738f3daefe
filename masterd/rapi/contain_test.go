package rapi_test

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"rolekey/internal/paths"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
)

// buggyQueue panics when the queue is drained.
type buggyQueue struct{ *rapitest.Backend }

func (buggyQueue) DrainQueue(context.Context, bool, string, string) error { panic("a bug") }

// TestPanicFailsOneRequest: the caller gets an answer, and the next request works.
func TestPanicFailsOneRequest(t *testing.T) {
	b := &bench{t: t, Backend: rapitest.New(t, 1)}
	path := filepath.Join(t.TempDir(), "masterd.sock")
	rapitest.ServeUnix(t, path, rapi.New(buggyQueue{b.Backend}, b.Now))
	b.dial(func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, path) })
	if got := b.ask("PUT", "/2/queue", `{"drained":true}`); got.status != http.StatusInternalServerError {
		t.Errorf("status %d: %s", got.status, got.text)
	}
	b.want("GET", "/2/info", "", new(json.RawMessage))
}
