package recovery

import (
	"crypto/ed25519"
	"io"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

func recoveryKeys(t *testing.T, n int) ([]ed25519.PrivateKey, candmap.Recovery) {
	t.Helper()
	var keys []ed25519.PrivateKey
	r := candmap.Recovery{Threshold: uint8(n)}
	for range n {
		public, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		keys, r.Keys = append(keys, key), append(r.Keys, candmap.SigningKey(public))
	}
	return keys, r
}

func TestSignRecovery(t *testing.T) {
	keys, want := recoveryKeys(t, 2)
	stranger, _ := recoveryKeys(t, 1)
	payload := []byte("a map")
	sigs, err := signRecovery(payload, want, keys)
	if err != nil || candmap.MapEnvelope(payload, sigs...).Signers(want.Keys) != 2 {
		t.Errorf("two keys of two: %v", err)
	}
	for name, k := range map[string][]ed25519.PrivateKey{
		"one of two": keys[:1], "one twice": {keys[0], keys[0]}, "a stranger's": {keys[0], stranger[0]}, "none": nil,
	} {
		if _, err := signRecovery(payload, want, k); cluster.CodeOf(err) != cluster.CodeBadFormat {
			t.Errorf("%s: %v", name, err)
		}
	}
}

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
