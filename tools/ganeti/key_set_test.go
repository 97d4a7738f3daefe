package ganeti

import (
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
)

func TestKeySetTellsGanetisLinesFromOthers(t *testing.T) {
	nodes := []Node{{Name: "node1.example.com", Candidate: true}, {Name: "node2.example.com", Candidate: true}, {Name: "node3.example.com"}}
	keys := CollectKeys(Config{Nodes: nodes}, map[cluster.Name]Facts{
		"node1.example.com": {ListedKeys: []string{"listed"}, OwnKeys: []string{"listed", "own"}},
		"node2.example.com": {Retired: []KeyLine{{Fingerprint: "retired"}, {Fingerprint: "own"}}},
		"node3.example.com": {OwnKeys: []string{"claimed"}},
	})
	for line, want := range map[KeyLine]KeyOrigin{
		{Fingerprint: "claimed", Type: "ssh-rsa", Comment: "root@node3"}:                   KeyOnNode,
		{Fingerprint: "claimed", Type: "ssh-rsa", Comment: "alice"}:                        "",
		{Fingerprint: "listed", Type: "ssh-rsa", Comment: "alice", HasOptions: true}:       KeyListed,
		{Fingerprint: "own", Type: "ssh-rsa", Comment: ""}:                                 KeyOnNode,
		{Fingerprint: "retired", Type: "ssh-rsa", Comment: ""}:                             KeyRetired,
		{Fingerprint: "x", Type: "ssh-rsa", Comment: "root@node1"}:                         KeyNamedAfterNode,
		{Fingerprint: "x", Type: "ecdsa-sha2-nistp256", Comment: "root@node1.example.com"}: KeyNamedAfterNode,
		{Fingerprint: "x", Type: "ssh-rsa", Comment: "root@node1", HasOptions: true}:       "",
		{Fingerprint: "x", Type: "ssh-ed25519", Comment: "root@node1"}:                     "",
		{Fingerprint: "x", Type: "ssh-rsa", Comment: "root@backup"}:                        "",
		{Fingerprint: "x", Type: "ssh-rsa", Comment: "alice@node1"}:                        "",
	} {
		if got := keys.FindOrigin(line); got != want {
			t.Errorf("%+v: %q, want %q", line, got, want)
		}
	}
	lines := []KeyLine{
		{Fingerprint: "x", Type: "ssh-rsa", Comment: "copy"},
		{Fingerprint: "y", Type: "ssh-rsa", Comment: "alice"},
		{Fingerprint: "x", Type: "ssh-rsa", Comment: "root@node1"},
	}
	if gone, kept := keys.SplitLines(lines); !slices.Equal(ListFingerprints(gone), []string{"x"}) || len(gone) != 2 || !slices.Equal(kept, lines[1:2]) {
		t.Errorf("%v go, %v stay", gone, kept)
	}
}

func TestRecordedMachineKeyIsNoEmergencyKey(t *testing.T) {
	key := cluster.SSHKey{Type: "ssh-ed25519", Blob: []byte("key of node2")}
	cfg := Config{UUID: "ganeti", Nodes: []Node{{Name: "node1", Candidate: true}, {Name: "node2"}}}
	node1 := Facts{
		Name:       "node2",
		Record:     Record{UUID: cfg.UUID, Changed: time.Now(), MachineKeys: map[cluster.Name][]Identity{"node2": {{Key: key}}}},
		Authorized: []KeyLine{{Fingerprint: key.Fingerprint()}},
	}

	for name, c := range map[string]struct {
		node2 Facts
		want  int
	}{
		"node2 does not answer":       {Facts{}, 0},
		"the key was moved off node2": {Facts{Name: "node2"}, 1},
	} {
		keys := CollectKeys(cfg, map[cluster.Name]Facts{"node1": node1, "node2": c.node2})
		if got := keys.ListEmergencyKeys(node1); len(got) != c.want {
			t.Errorf("%s: got %q, want %d keys", name, got, c.want)
		}
	}
}
