package recovery

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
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

// TestRecoverWaitsForFollowers: node2 follows, node3 has answered but needs noded trust, and node4 is down.
func TestRecoverWaitsForFollowers(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(filepath.Dir(at.MasterdSock()), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Dir(at.MasterdSock())) // the whole path may be too long for a socket
	socket, err := net.Listen("unix", filepath.Base(at.MasterdSock()))
	if err != nil {
		t.Fatal(err)
	}
	ctx, endWait := context.WithCancel(t.Context())
	defer endWait()
	var readings atomic.Int32
	master := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/2/map" && readings.Add(1) == 2 {
			endWait()
		}
		fmt.Fprint(w, `{"software_version": "0.10.0", "rolekey": {"ready": true}, "nodes": [{"name": "node2", "epoch": 2}, {"name": "node3", "epoch": 1}]}`)
	})}
	go master.Serve(socket)
	defer master.Close()

	var out strings.Builder
	a, old := &core.App{Out: &out, Err: &out, Notes: &out, Client: client.New(at)}, cluster.Version{Epoch: 1, Version: 5}
	plan := rpc.RecoverReply{Nodes: []rpc.RecoverNode{{Name: "node2", Version: old}, {Name: "node3", Version: old}, {Name: "node4"}}}
	var done rpc.RecoverReply
	done.Node, done.Version = "node1", cluster.Version{Epoch: 2, Version: 1}
	exit, _ := errors.AsType[*console.ExitError](awaitMasterRole(ctx, a, plan, done))
	if exit == nil || exit.Code != console.ExitPending {
		t.Errorf("it ends with %v", exit)
	}
	for text, want := range map[string]bool{"node2": false, "node3": true, "node4": false, "works again": false} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("%q in the output: want %v:\n%s", text, want, &out)
		}
	}
}

func TestPlanNamesConsequences(t *testing.T) {
	var out strings.Builder
	a := &core.App{Out: io.Discard, Err: &out, Notes: io.Discard}
	printRecovery(a, a.PrintResult, rpc.RecoverReply{
		Nodes: []rpc.RecoverNode{{Name: "node1", Role: "master"}, {Name: "node2", Role: "master-candidate"}, {Name: "node3", Role: "regular"}},
		Revived: rpc.Revived{
			StayOut:    []cluster.Name{"node3"},
			CAWarnings: []string{"Clients need it:\n  bob: get it"},
		},
	})

	for _, want := range []string{"erases the state on node1, node2, with all secrets, grants", "promote NODE: node3\n", "need it:\n    bob: get it\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want it to contain %q", &out, want)
		}
	}
}

// TestNoClaimRemovesTheWarning: only a newer log makes the plan point at another candidate.
func TestNoClaimRemovesTheWarning(t *testing.T) {
	endAt := func(index uint64) *rpc.StateCopyEnd {
		return &rpc.StateCopyEnd{Map: cluster.Version{Epoch: 1}, Index: index}
	}
	for name, end := range map[string]*rpc.StateCopyEnd{"silent": nil, "empty": {}, "older": endAt(4), "equal": endAt(5), "newer": endAt(6)} {
		var out strings.Builder
		a := &core.App{Out: io.Discard, Err: &out, Notes: io.Discard}
		printRecovery(a, a.PrintResult, rpc.RecoverReply{
			Nodes:   []rpc.RecoverNode{{Name: "node2", Role: "master-candidate"}},
			Revived: rpc.Revived{Copies: &rpc.StateCopyReport{Own: *endAt(5), Peers: []rpc.StateCopyPeer{{Name: "node2", End: end}}}},
		})

		for text, want := range map[string]bool{
			"may hold later changes":      true,
			"erases the state on node2":   true,
			"Recover there":               name == "newer",
			"node2 could not be compared": name == "silent",
			"backup":                      false,
		} {
			if strings.Contains(out.String(), text) != want {
				t.Errorf("%s: %q in the output: want %t:\n%s", name, text, want, &out)
			}
		}
	}
}

func TestPlanTellsAPIUsersFromPeople(t *testing.T) {
	for want, p := range map[string]rpc.RestorePerson{
		"API user ops: password":          {Name: "ops", Access: []string{"password"}},
		"person bob: password; loses SSH": {Name: "bob", Access: []string{"password"}, Lost: []string{"SSH"}},
	} {
		if got := describePerson(p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
