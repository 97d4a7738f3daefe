package people

import (
	"testing"

	"rolekey/masterd/rapi/wire"
)

// TestAdminFoundWithEarlierMaster: a master that does not name revoked keys gets no key offered.
func TestAdminFoundWithEarlierMaster(t *testing.T) {
	r := wire.FoundKeys{Keys: []wire.FoundKey{{Key: "ssh-ed25519 AAAA", Fingerprint: "SHA256:abcdefghijk", Lines: []wire.FoundLine{{Comment: "eve"}}}}}
	if got := addCommands(r); len(got) != 0 {
		t.Errorf("%q", got)
	}
	if r.Removed = []wire.Revocation{}; len(addCommands(r)) != 1 {
		t.Error("a key that is known not to be revoked is not offered")
	}
}
