package noded

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/rpc"
	"rolekey/tools/console"
)

// serveSocket plays a noded that knows the calls of mux.
func serveSocket(t *testing.T, mux *http.ServeMux) (root string) {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	l, err := paths.ListenUnix(at.NodedSock(), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- rpc.ServeLocal(t.Context(), l, mux) }()
	t.Cleanup(func() { <-ended })
	return at.Root
}

// TestCheckWithoutAnswer: a daemon that is absent or lacks the call is no success, also in JSON.
func TestCheckWithoutAnswer(t *testing.T) {
	for root, want := range map[string]string{t.TempDir(): "noded does not run", serveSocket(t, http.NewServeMux()): "status 404"} {
		if r := runWith(t, "", "check", "--root", root); r.code != console.ExitFailed || r.out != "" || !strings.Contains(r.err, want) {
			t.Errorf("%s: %+v", want, r)
		}
		var reply rpc.CheckReply
		r := runWith(t, "", "check", "--json", "--root", root)
		if err := json.Unmarshal([]byte(r.out), &reply); err != nil || r.code != console.ExitFailed || reply.OK || len(reply.Unchecked) != 1 || !strings.Contains(reply.Unchecked[0].Reason, want) {
			t.Errorf("%s: %+v", want, r)
		}
	}
}

func TestCheckPrintsTextOnly(t *testing.T) {
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalCheck, func(context.Context, *rpc.CheckRequest) (any, error) {
		return rpc.CheckReply{
			Report: finding.List{{
				Severity: finding.Error, Text: "taken by \x1b[2J\nok: ports", Remedies: []finding.Remedy{finding.RunOnNode("", "true").WithCondition("remedy")},
			}},
			Unchecked: []rpc.CheckOmission{{Check: rpc.CheckSSHD, Reason: "silent"}},
		}, nil
	})
	r := runWith(t, "", "check", "--root", serveSocket(t, mux))
	if r.code != console.ExitFailed || strings.Count(r.out, "\n") != 5 || strings.Contains(r.out, "\x1b") || !strings.HasSuffix(r.out, "  Remedy:\n    true\nUNKNOWN: check sshd: not checked: silent\n") {
		t.Errorf("%+v", r)
	}
}
