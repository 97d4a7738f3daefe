package services

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[fetchRecord, struct {
		Format     int
		Grant, URL string
		Candidates []string
	}](t)
}
