package loginreader

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

// Release 0.11.0 is the first that reads the file. Earlier ones ignore it.
func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[positionFile, struct {
		Format             int
		Boot, Cursor, Time string
		At                 int `json:"at_ns"`
		Before             int `json:"before_ns"`
		Boots              []string
	}](t)
}
