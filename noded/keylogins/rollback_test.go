package keylogins

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

// Release 0.10.0 is the first that reads the file. Earlier ones ignore it.
func TestOlderReleasesReadFiles(t *testing.T) {
	type version struct{ Epoch, Version int }
	rollbacktest.CheckFile[document, struct {
		Format       int
		Boot, Origin string
		Read         struct {
			At   int `json:"at_ns"`
			Time string
			PIDs []int
		}
		Enforced []struct {
			Version version
			At      int `json:"at_ns"`
		}
		Logins []struct {
			Boot, Key, From, Time, Estimate string
			At                              int `json:"at_ns"`
			Omitted                         int
			Enforced                        version
			Overlap                         struct {
				Delay   int  `json:"delay_ns"`
				WasOpen bool `json:"was_open"`
			}
		}
	}](t)
}
