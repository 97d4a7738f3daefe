package remaining

import (
	"testing"

	"rolekey/internal/finding"
)

func TestNoticeOnlyInforms(t *testing.T) {
	list := List{{Reason: KnownSecret, Credential: SecretValue, Severity: Notice}}

	if f := list[0].AsFinding(); f.Severity != finding.OK || !f.Advisory {
		t.Errorf("the finding of a notice is %+v", f)
	}
	if list.IsPending() || !Notice.IsDismissible() || len(list.OmitNotices()) != 0 {
		t.Error("a notice is pending, cannot be dismissed, or is not omitted")
	}
}

func TestNoticeIsListedForOlderNodes(t *testing.T) {
	list := List{{Severity: Notice}}

	for level, want := range map[int]Severity{LevelNotices - 1: Listed, LevelNotices: Notice} {
		if got := list.ConvertForLevel(level)[0].Severity; got != want {
			t.Errorf("level %d: the severity is %s, want %s", level, got, want)
		}
	}
	if list[0].Severity != Notice {
		t.Error("the conversion has changed the original")
	}
}
