package masterip

import (
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[cluster.MasterAddress, struct{ Address, Netdev string }](t)
}
