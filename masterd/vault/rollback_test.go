package vault

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[index, struct {
		Lock       string
		Generation uint64
		Recipients map[string]string
	}](t)
}
