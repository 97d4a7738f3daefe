package units

import (
	"testing"

	"rolekey/internal/testing/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[[]dueEntry, []struct{ Unit, Since string }](t)
}
