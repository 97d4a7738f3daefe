package evict

import (
	"testing"

	"rolekey/internal/testing/rollbacktest"
	"rolekey/noded/internal/evictfile"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[evictfile.Content, struct {
		Format  int
		Cluster string
		Evicted []struct {
			Node, Name, Since string
			Incarnation       uint64
		}
	}](t)
}
