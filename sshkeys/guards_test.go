package sshkeys

import (
	"testing"
	"time"

	"rolekey/cluster"
)

func TestBlocksNeedCluster(t *testing.T) {
	if _, err := AuthorizedBlock(cluster.UUID{}, nil, expires, modern); err == nil {
		t.Error("AuthorizedBlock: got a block, want an error")
	}
	if _, err := KnownHostsBlock(cluster.UUID{}, nil); err == nil {
		t.Error("KnownHostsBlock: got a block, want an error")
	}
}

func TestRemovingAllKeysNeedsNoExpiry(t *testing.T) {
	b, err := AuthorizedBlock(ourID, nil, time.Time{}, modern)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := splice(t, blockA, b); got != "" {
		t.Errorf("got %q, want an empty file", got)
	}
}

func TestG10InvalidHostKeyIsLeftOut(t *testing.T) {
	h := host("a.example", 22, "192.0.2.1")
	h.Keys = append(h.Keys, cluster.SSHKey{Type: "ssh-ed25519 AAAA\n* ssh-ed25519", Blob: fixedKey(2).Blob})

	if b, err := KnownHostsBlock(ourID, []Host{h}); err == nil || b.Len() != 1 {
		t.Errorf("got %d lines and %v, want 1 line and an error", b.Len(), err)
	}
}

func TestG8WhoOwnsLinesOfDamagedBlocks(t *testing.T) {
	const endThird = "# END ROLEKEY 33333333-3333-4333-8333-333333333333\n"
	cut := ownB[:len(ownB)-10]

	for name, c := range map[string]struct{ old, want string }{
		"our cut line":             {begin + cut, ""},
		"another's cut line":       {begin + beginO + cut, beginO + cut},
		"first line, no BEGIN":     {ownB + end, ""},
		"END of a third cluster":   {beginO + begin + ownB + endThird + end, beginO + endThird},
		"another's BEGIN repeated": {beginO + begin + ownB + beginO + end, beginO + beginO},
		"nested BEGIN repeated":    {beginO + begin + begin + end + ownB + end + endO, beginO + ownB + endO},
	} {
		if got, _ := splice(t, c.old, block(t)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
