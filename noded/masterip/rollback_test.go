package masterip

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[cluster.MasterAddress, struct{ Address, Netdev string }](t)
}
