package keylogins

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

type releasedVersion struct{ Epoch, Version int }

type releasedLogin struct {
	Boot, Key, From, Time, Estimate string
	At                              int `json:"at_ns"`
	Omitted                         int
	Enforced                        releasedVersion
	Overlap                         struct {
		Delay   int  `json:"delay_ns"`
		WasOpen bool `json:"was_open"`
	}
}

// Release 0.10.0 is the first that reads a document, and 0.11.0 the first that reads kept logins.
func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[document, struct {
		Format       int
		Boot, Origin string
		Read         struct {
			At   int `json:"at_ns"`
			Time string
			PIDs []int
		}
		Enforced []struct {
			Version releasedVersion
			At      int `json:"at_ns"`
		}
		Logins []releasedLogin
	}](t)

	rollbacktest.CheckFile[keptLogins, struct {
		Format  int
		Cluster string
		Logins  []struct {
			releasedLogin
			Late bool
		}
	}](t)
}
