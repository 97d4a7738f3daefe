package ganeti

import (
	"slices"
	"testing"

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
		{"claimed", "ssh-rsa", "root@node3", false}:                   KeyOnNode,
		{"claimed", "ssh-rsa", "alice", false}:                        "",
		{"listed", "ssh-rsa", "alice", true}:                          KeyListed,
		{"own", "ssh-rsa", "", false}:                                 KeyOnNode,
		{"retired", "ssh-rsa", "", false}:                             KeyRetired,
		{"x", "ssh-rsa", "root@node1", false}:                         KeyNamedAfterNode,
		{"x", "ecdsa-sha2-nistp256", "root@node1.example.com", false}: KeyNamedAfterNode,
		{"x", "ssh-rsa", "root@node1", true}:                          "",
		{"x", "ssh-ed25519", "root@node1", false}:                     "",
		{"x", "ssh-rsa", "root@backup", false}:                        "",
		{"x", "ssh-rsa", "alice@node1", false}:                        "",
	} {
		if got := keys.FindOrigin(line); got != want {
			t.Errorf("%+v: %q, want %q", line, got, want)
		}
	}
	lines := []KeyLine{{"x", "ssh-rsa", "copy", false}, {"y", "ssh-rsa", "alice", false}, {"x", "ssh-rsa", "root@node1", false}}
	if gone, kept := keys.SplitLines(lines); !slices.Equal(ListFingerprints(gone), []string{"x"}) || len(gone) != 2 || !slices.Equal(kept, lines[1:2]) {
		t.Errorf("%v go, %v stay", gone, kept)
	}
}
