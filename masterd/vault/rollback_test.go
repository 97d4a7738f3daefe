package vault

import (
	"testing"

	"rolekey/internal/testing/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[index, struct {
		Lock       string
		Generation uint64
		Recipients map[string]string
	}](t)
}
