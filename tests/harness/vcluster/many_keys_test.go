package vcluster

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// appendStrangers adds lines with keys that the cluster does not know to root's key file.
func (c *Cluster) appendStrangers(n *Node, count int) {
	c.t.Helper()
	text, err := os.ReadFile(n.AuthorizedKeys())
	c.must(err)
	for range count {
		text = append(text, hostKey(c)...)
	}
	c.must(os.WriteFile(n.AuthorizedKeys(), text, 0o600))
}

// TestG4RemovalAmongThousandsOfKeys: the crowded node joins after carol's removal, so only the master knows
// that her key is revoked.
func TestG4RemovalAmongThousandsOfKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob", "carol")
		p.change(remove("carol"))
		crowded := c.Machine()
		c.Join(crowded)
		c.Settle()
		c.appendStrangers(crowded, 3000)

		p.change(remove("bob"))
		c.wantRemaining("no line has a revoked key")
		if proof := readProof(c.Must(Candidate(c.Node(2), false))); !strings.Contains(proof, ": none") {
			t.Errorf("a demotion ends with %q, want none", proof)
		}

		// The master learns of this key only while it surveys the nodes.
		c.giveMachineKey(c.Node(3), crowded)
		if proof := readProof(c.Must(Remove(c.Node(3)))); !strings.Contains(proof, "possible on") || !strings.Contains(proof, string(crowded.Name)) {
			t.Errorf("a removal ends with %q, want %s named", proof, crowded.Name)
		}
		c.wantMachineKeys("a removed machine", "node3 ssh-key node4 machine-key listed")

		p.appendLine(crowded, "carol")
		if got, want := summarizeEntries(c.readRemaining()), "carol ssh-key node4 unmanaged-line open"; !slices.Contains(got, want) {
			t.Errorf("got %q, want %q among them", got, want)
		}

		var found wire.FoundKeys
		c.must(c.callMaster(http.MethodGet, "/2/root-keys", nil, &found))
		hasCarol := slices.ContainsFunc(found.Keys, func(k wire.FoundKey) bool { return k.Revoked != nil })
		if !hasCarol || len(found.Problems) != 1 || !strings.Contains(found.Problems[0].Problem, "3002 keys, of which 500") {
			t.Errorf("admin found lists carol's key: %t, with the problems %v; want the key, and the count", hasCarol, found.Problems)
		}
	})
}
