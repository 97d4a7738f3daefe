package hostkeys

import (
	"testing"

	"rolekey/internal/testing/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[savedPorts, struct{ Ports []uint16 }](t)
}
