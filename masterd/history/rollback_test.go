package history

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

// TestPositionKeepsItsMembers checks that release 0.11.0, the first that has the file, can read it after a rollback.
func TestPositionKeepsItsMembers(t *testing.T) {
	type released struct {
		Format   int    `json:"format"`
		Cluster  string `json:"cluster"`
		Epoch    uint64 `json:"epoch"`
		FirstMap string `json:"first_map"`
		Index    uint64 `json:"index"`
		Link     struct {
			Index uint64 `json:"index"`
			Time  string `json:"time"`
		} `json:"link"`
	}
	rollbacktest.CheckFile[positionFile, released](t)
}
