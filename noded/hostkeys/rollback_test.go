package hostkeys

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[savedPorts, struct{ Ports []uint16 }](t)
}
