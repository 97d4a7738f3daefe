package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestRefusedKeysOfPeople: it is an error if no key is left, and keys of nobody are ignored.
func TestRefusedKeysOfPeople(t *testing.T) {
	f := newField(t)
	f.admit("alice", func(*state.Admin) {})
	f.admit("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{statetest.SSHKey(1, "bob"), statetest.SSHKey(2, "bob")} })
	f.publish()
	for _, name := range []string{"alice", "bob", "nobody"} {
		f.at(3).RefusedKeys = append(f.at(3).RefusedKeys, rpc.RefusedKey{Key: statetest.SSHKey(1, name), Why: []string{"too short"}})
	}
	_, got := f.run()
	if len(got) != 2 || !strings.Contains(got[0], "ERROR") || !strings.Contains(got[0], "'alice' cannot log in: too short") ||
		!strings.Contains(got[1], "WARNING") || !strings.Contains(got[1], "'bob' cannot log in with SHA256:") {
		t.Errorf("%q", got)
	}
}

// TestOnlyKnownRemedyOfNode: a node cannot put a command of its own into a remedy.
func TestOnlyKnownRemedyOfNode(t *testing.T) {
	for keyType, isTaken := range map[string]bool{"ecdsa": true, "ecdsa; gnt-cluster destroy": false} {
		f := newField(t)
		f.at(3).BlockFaults = fault.List{{Code: fault.LoginRefused, Text: "refused", KeyType: keyType}}
		if _, got := f.run(); len(got) != 1 || strings.Contains(f.report.Findings[0].Row.Remedy, "--ssh-key-type=ecdsa") != isTaken {
			t.Errorf("%s: %q, %+v", keyType, got, f.report.Findings)
		}
	}
}
