package cli

import (
	"io"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
)

func TestRecoveryWarnsScriptsToo(t *testing.T) {
	var stderr strings.Builder
	a, at := &app{out: io.Discard, err: &stderr, notes: io.Discard, asJSON: true}, cluster.Version{Epoch: 1, Version: 5}
	a.printRecovery(a.printResult, rpc.RecoverReply{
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
