package mapsync

import (
	"testing"

	"rolekey/internal/testing/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[hintsByNode, map[string][]string](t)
}
