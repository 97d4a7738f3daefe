package core

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/rpc"
	"rolekey/tools/client"
)

func TestRemediesFitTheReader(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalStatus, func(context.Context, *struct{}) (any, error) {
		return rpc.LocalStatusReply{State: "member", Name: "n1.test"}, nil
	})
	rapitest.ServeUnix(t, at.NodedSock(), mux)
	list := finding.List{{Remedies: []finding.Remedy{finding.RunOnNode("n1.test", "noded check"), finding.RunInCluster("gnt-cluster verify")}}}
	for want, a := range map[string]*App{
		"  On this node:\n    noded check\n  Run:\n    gnt-cluster verify\n": {Client: client.New(at)},
		"  On n1.test:\n    noded check\n  Run:\n    gnt-cluster verify --profile lab --on-master\n": {
			Client: client.NewTunneled(at, refusingTunnel, nil), Remote: remoteFlags{Profile: "lab", OnMaster: true},
		},
	} {
		var out strings.Builder
		if a.PrintFindings(t.Context(), &out, list); !strings.HasSuffix(out.String(), want) {
			t.Errorf("got\n%s\nwant at its end\n%s", &out, want)
		}
	}
}
