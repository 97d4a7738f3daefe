package people

import (
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// TestGuessName: every guessed name is one that an administrator can have.
func TestGuessName(t *testing.T) {
	for comment, want := range map[string]string{
		"alice@laptop": "alice", "root@backup": "root@backup", "Alice Smith": "Alice", "": "key-abc-efgh", "-rf": "rf", "@": "key-abc-efgh",
		"$(reboot)": "reboot-", "é'x": "x", strings.Repeat("x", 200): strings.Repeat("x", 64),
	} {
		got := guessName(comment, "SHA256:abc/efghijk")
		if err := candmap.CheckPersonName(got); got != want || err != nil {
			t.Errorf("%q: %q, want %q; %v", comment, got, want, err)
		}
	}
}

// TestAdminFoundWithEarlierMaster: a master that does not name revoked keys gets no key offered.
func TestAdminFoundWithEarlierMaster(t *testing.T) {
	r := wire.FoundKeys{Keys: []wire.FoundKey{{Key: "ssh-ed25519 AAAA", Fingerprint: "SHA256:abcdefghijk", Lines: []wire.FoundLine{{Comment: "eve"}}}}}
	if got := buildAddCommands(r); len(got) != 0 {
		t.Errorf("%q", got)
	}
	if r.Removed = []wire.Revocation{}; len(buildAddCommands(r)) != 1 {
		t.Error("a key that is known not to be revoked is not offered")
	}
}

func TestMachineKeyIsNotOffered(t *testing.T) {
	k := wire.FoundKey{Key: "ssh-ed25519 AAAA", Fingerprint: "SHA256:abcdefghijk", Lines: []wire.FoundLine{{Comment: "root@a"}}, Machines: []cluster.Name{"a", "b", "c", "d"}}
	if got := buildAddCommands(wire.FoundKeys{Keys: []wire.FoundKey{k}, Removed: []wire.Revocation{}}); len(got) != 0 {
		t.Errorf("%q", got)
	}
	if got := describeOwner(k); !strings.Contains(got, "root on a, b, c and 1 more has") {
		t.Error(got)
	}
}
