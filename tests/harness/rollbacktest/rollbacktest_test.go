package rollbacktest

import (
	"testing"
	"time"
)

func TestChangedMembersAreFound(t *testing.T) {
	type entry struct {
		Since time.Time
		Added bool `json:"added,omitempty"`
	}
	type file map[string][]*struct{ entry }
	CheckFile[file, map[string][]struct {
		Since string
		Added bool
	}](t)
	if decodeExample[file, map[string][]struct{ Since string }]() == nil {
		t.Error("an optional member that the release does not know is accepted")
	}
	if decodeExample[file, map[string][]struct{ Since, Added string }]() == nil {
		t.Error("a member with another type is accepted")
	}
}
