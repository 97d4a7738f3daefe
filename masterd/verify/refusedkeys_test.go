package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestRefusedKeysOfPeople: it is an error if no key is left, and keys of nobody are ignored.
func TestRefusedKeysOfPeople(t *testing.T) {
	f := newField(t)
	f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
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

// TestOnlyKnownRemedyOfNode: any other command stays a part of what the node said.
func TestOnlyKnownRemedyOfNode(t *testing.T) {
	for remedy, taken := range map[string]bool{
		"gnt-cluster modify --ssh-key-type=rsa --ssh-key-bits=4096":    true,
		"gnt-cluster modify --ssh-key-type=ecdsa; gnt-cluster destroy": false,
	} {
		f := newField(t)
		f.at(3).BlockProblems = []string{"refused" + textform.NodeRemedyPrefix + remedy}
		if _, got := f.run(); len(got) != 1 || strings.Contains(got[0], textform.NodeRemedyPrefix) == taken {
			t.Errorf("%s: %q", remedy, got)
		}
	}
}
