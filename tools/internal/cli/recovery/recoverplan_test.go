package recovery

import (
	"io"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

func TestRecoveryWarnsScriptsToo(t *testing.T) {
	var stderr strings.Builder
	a, at := &core.App{Out: io.Discard, Err: &stderr, Notes: io.Discard, AsJSON: true}, cluster.Version{Epoch: 1, Version: 5}
	printRecovery(a, a.PrintResult, rpc.RecoverReply{
		From:    at,
		Nodes:   []rpc.RecoverNode{{Name: "node1", Voter: true, Version: at}, {Name: "node2"}},
		Revived: rpc.Revived{Locked: []string{"node1"}, Weakened: []string{"--rapi-may-promote=yes"}},
	})
	for _, want := range []string{"locked, not lost: node1.", "newer map than 1.5: node2\n", "--rapi-may-promote=yes"} {
		if !strings.Contains(stderr.String(), want) {
			t.Errorf("it does not say %q:\n%s", want, &stderr)
		}
	}
}
