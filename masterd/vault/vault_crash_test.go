package vault

import (
	"os"
	"path/filepath"
	"testing"

	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
)

// TestG7RoleLostAndCrashed: the removal of a lost role's files is interrupted after each
// file, whoever removes them. The certificate goes last, because it tells noded that keys
// must still be removed. The remaining files never make the node a candidate, and the
// next role gets new keys.
func TestG7RoleLostAndCrashed(t *testing.T) {
	for n := range len(paths.Layout{}.CandidateFiles()) + 1 {
		at := layout(t)
		old, r := complete(t, at)
		var gone []string
		for _, p := range at.CandidateFiles()[:n] {
			gone = append(gone, filepath.Base(p))
		}
		if _, remains := atomicfile.Erase(at.MasterdDir(), gone...); len(remains) > 0 {
			t.Fatal(remains)
		}
		last := "nothing"
		if n > 0 {
			last = gone[n-1]
		}
		if atomicfile.Missing(at.CandidateCert()) && !(atomicfile.Missing(at.SigningKey()) && atomicfile.Missing(at.CandidateKey())) {
			t.Errorf("after %s: keys of the lost role are left, and nothing tells that it was lost", last)
		}
		v := newVault(at)
		if err := v.Open(contextOf(r)); n > 0 && err == nil && v.Certificate() != nil {
			t.Errorf("after %s: the rest is taken for a candidate's keys", last)
		}
		if !atomicfile.Missing(at.CandidateCert()) { // as noded does before it asks for new keys
			if reply := newVault(at).Destroy(); len(reply.Problems) > 0 {
				t.Errorf("after %s: %v", last, reply.Problems)
			}
		}
		r.Certificate = nil
		keys, err := newVault(at).Ensure(r, nil)
		if err != nil {
			t.Errorf("after %s: the next promotion fails: %v", last, err)
			continue
		}
		if string(keys.Signing) == string(old.Signing) || sameKeys(old, keys) {
			t.Errorf("after %s: a key of the lost role is used again", last)
		}
		if _, err := os.Stat(at.RaftDB()); err == nil {
			t.Errorf("after %s: raft's log of the lost role is left", last)
		}
	}
}
