package blocklist

import (
	"testing"

	"rolekey/internal/testing/rollbacktest"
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
