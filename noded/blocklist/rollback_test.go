package blocklist

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[content, struct {
		Format  int
		Cluster string
		Denied  []struct {
			Name, Since string
			Keys        []string
		}
	}](t)
}
