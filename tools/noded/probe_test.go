package noded

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/rpc"
	"rolekey/tools/console"
)

func TestProbeReportsOutcome(t *testing.T) {
	cases := map[rpc.ProbeOutcome]struct {
		err  error
		code int
		line string
	}{
		"accepted":  {nil, 0, "n2 accepted the call"},
		"refused":   {&cluster.Error{Code: cluster.CodeNoMap, Message: "why", RequestID: "1"}, console.ExitFailed, "n2 refused the call: why (no_map)"},
		"no_answer": {&cluster.Error{Code: cluster.CodeUnavailable, Message: "why"}, console.ExitFailed, "No answer from n2: why"},
	}

	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodPost, rpc.ProbePath, func(_ context.Context, r *rpc.LocalProbeRequest) (any, error) {
		return rpc.DescribeProbeCall(rpc.ProbeTarget{Name: "n2"}, rpc.ProbeAsCandidate, nil, cases[rpc.ProbeOutcome(r.Node)].err), nil
	})
	rapitest.ServeUnix(t, at.NodedSock(), mux)

	for outcome, c := range cases {
		want := "Used this node's candidate certificate, digest " + cluster.DigestOf(nil).String() + "\n" + c.line + "\n"
		if got := runWith(t, "", "probe", string(outcome), "--root", at.Root); got.code != c.code || got.out != want || got.err != "" {
			t.Errorf("got %+v, want %d and %q", got, c.code, want)
		}

		want = `"outcome":"` + string(outcome) + `"`
		got := runWith(t, "", "probe", string(outcome), "--json", "--root", at.Root)
		if got.code != c.code || !strings.Contains(strings.ReplaceAll(got.out, " ", ""), want) {
			t.Errorf("got %+v, want %d and %s", got, c.code, want)
		}
	}
}

func TestProbeWithoutCall(t *testing.T) {
	for want, c := range map[string]struct {
		root string
		code int
	}{
		"in no cluster":      {startDaemon(t), console.ExitNoCluster},
		"status 404":         {serveMember(t, false), console.ExitFailed},
		"noded does not run": {t.TempDir(), console.ExitFailed},
	} {
		if got := runWith(t, "", "probe", "n2", "--json", "--root", c.root); got.code != c.code || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("got %+v, want %d and %q", got, c.code, want)
		}
	}
}
