package mapsync

import (
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadOverruled(t *testing.T) {
	rollbacktest.CheckFile[rpc.Overruled, struct {
		Version              struct{ Epoch, Version uint64 }
		Hash                 string
		Candidates, Unlisted []struct{ UUID, Name string }
	}](t)
}
