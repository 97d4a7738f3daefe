package rpc

import (
	"context"
	"io"
	"net/http"
	"os"
	"testing"

	"rolekey/internal/report/audit"
)

// TestLocalStreamKnowsItsCaller: the audit log says who has made a backup.
func TestLocalStreamKnowsItsCaller(t *testing.T) {
	mux := http.NewServeMux()
	HandleLocalStream(mux, http.MethodPost, LocalBackup, func(ctx context.Context, _ *struct{}) (any, func(io.Writer) error, error) {
		c := audit.CallerOf(ctx)
		return [2]string{c.Actor, c.RequestID}, func(io.Writer) error { return nil }, nil
	})
	path, _ := serveLocal(t, mux, same)
	var got [2]string
	err := localClient(t, path).Stream(t.Context(), http.MethodPost, LocalBackup, struct{}{}, &got, io.Discard)
	if err != nil || got[0] != LocalActor(uint32(os.Geteuid())) || got[1] == "" {
		t.Errorf("actor and request %q, %v", got, err)
	}
}
