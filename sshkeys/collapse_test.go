package sshkeys

import (
	"math/rand/v2"
	"strings"
	"testing"

	"rolekey/cluster"
)

// TestCollapseKeepsOwnLines compares the owner's lines with and without collapseForeignLines.
func TestCollapseKeepsOwnLines(t *testing.T) {
	ours, other := cluster.UUID{1}, cluster.UUID{2}
	own := `expiry-time="20300101000000Z" ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB rolekey:person:alice`
	parts := []string{
		beginPrefix + ours.String() + "\n", endPrefix + ours.String() + "\n", beginPrefix + other.String() + "\n",
		endPrefix + other.String() + "\n", own + "\n", own[:len(own)-9], "foreign\n", "foreign\n", "\n", "# comment\n",
	}
	random, claimed := rand.New(rand.NewPCG(1, 2)), 0
	for i := range 5000 {
		var content []byte
		for range random.IntN(12) {
			content = append(content, parts[random.IntN(len(parts))]...)
		}
		o := Owner{Cluster: ours, Listed: []func(cluster.SSHKey) bool{nil, func(cluster.SSHKey) bool { return i%4 == 1 }}[i%2]}
		selectOwn := func(content []byte) (text string) {
			lines, mine, _ := o.claimFile(content, authorizedKeys)
			for n, l := range lines {
				if mine[n] {
					text += string(l.bytes)
				}
			}
			return text
		}
		want := selectOwn(content)
		if got := selectOwn(collapseForeignLines(content)); got != want {
			t.Fatalf("own lines of %q: got %q, want %q", content, got, want)
		}
		claimed += strings.Count(want, own)
	}
	if claimed == 0 {
		t.Error("no file had a key of the owner")
	}
}
