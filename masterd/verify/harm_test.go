package verify

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestAdviceForCopySparesTheKeyInUse runs the advice for a true copy and for a hard link.
func TestAdviceForCopySparesTheKeyInUse(t *testing.T) {
	suite.RequirePrograms(t, "shred")
	const text = "private key"
	for name, makeCopy := range map[string]func(key, path string) error{
		"hard link": os.Link,
		"copy":      func(_, path string) error { return os.WriteFile(path, []byte(text), 0o600) },
	} {
		dir := t.TempDir()
		key, path := filepath.Join(dir, "id"), filepath.Join(dir, "a copy")
		if err := errors.Join(os.WriteFile(key, []byte(text), 0o600), makeCopy(key, path)); err != nil {
			t.Fatal(err)
		}

		f := newField(t)
		copies := []rpc.KeyCopy{{Path: path, Key: f.node(2).Keys.SSH[0]}}
		f.facts = map[cluster.NodeID]rpc.NodeFacts{statetest.ID(2): f.told(rpc.NodeFacts{Copies: copies})}
		f.run()
		if out, err := exec.Command("sh", "-c", f.wantOneCause().Remedies[0].Command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", name, err, out)
		}

		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v, want it removed", name, err)
		}
		if got, err := os.ReadFile(key); string(got) != text {
			t.Errorf("%s: the key in use has %d other bytes (%v), want it unchanged", name, len(got), err)
		}
	}
}

func TestRepairThatPromotesHasItsCondition(t *testing.T) {
	f := newField(t)
	f.change(func(s *state.State) { s.Params.CandidatePoolSize = 4 })
	f.run()
	for _, remedy := range f.wantOneCause().Remedies {
		if !strings.Contains(remedy.Condition, "you trust") {
			t.Errorf("got %+v, want a condition about trust", remedy)
		}
	}
}

// TestDefaultRemediesGuessNoCause: a code alone does not tell the cause.
func TestDefaultRemediesGuessNoCause(t *testing.T) {
	c := &check{s: newField(t).lab.S}
	for _, code := range []string{wire.CodeClusterConfig, wire.CodeNodeRPC, wire.CodeNodeMap, wire.CodeNodeKey, wire.CodeNodeGrant, wire.CodeNodeFileCheck, "EFUTURE"} {
		if first := c.listDefaultRemedies(code, "node2.lab.test")[0]; !strings.HasPrefix(first.Command, "journalctl ") {
			t.Errorf("%s: got %+v first, want a command that only looks", code, first)
		}
	}
}
