package remaining

import (
	"testing"

	"rolekey/internal/report/finding"
)

func TestNoticeOnlyInforms(t *testing.T) {
	list := List{{Reason: KnownSecret, Credential: SecretValue, Severity: Listed, IsNotice: true}}

	if f := list[0].AsFinding(); f.Severity != finding.OK || !f.Advisory {
		t.Errorf("the finding of a notice is %+v", f)
	}
	if list.IsPending() || len(list.OmitNotices()) != 0 {
		t.Error("a notice is pending, or is not omitted")
	}
}
