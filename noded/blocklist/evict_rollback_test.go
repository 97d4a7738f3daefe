package blocklist

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadEvictions(t *testing.T) {
	rollbacktest.CheckFile[fileContent, struct {
		Format  int
		Cluster string
		Evicted []struct {
			Node, Name, Since string
			Incarnation       uint64
		}
	}](t)
}
