package state

import (
	"encoding/json"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
)

// TestJobStoresNoticeAsListed: older clients take an unknown severity for pending access, and older replicas
// refuse an unknown member.
func TestJobStoresNoticeAsListed(t *testing.T) {
	list := remaining.List{{Severity: remaining.Listed, IsNotice: true}}

	for _, level := range []int{levelNotices - 1, levelNotices} {
		var u JobUpdate
		if err := u.SetRemaining(list, level); err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(u)
		if err != nil {
			t.Fatal(err)
		}

		want := level >= levelNotices
		if !strings.Contains(string(text), `"severity":"listed"`) || strings.Contains(string(text), `"notice":true`) != want {
			t.Errorf("level %d: got %s", level, text)
		}
		if got := u.level(); (got >= levelNotices) != want {
			t.Errorf("level %d: the update needs level %d", level, got)
		}
	}
}
