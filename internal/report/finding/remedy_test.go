package finding

import "testing"

func TestOnlyALeadingThenMarksAContinuation(t *testing.T) {
	for condition, want := range map[string]bool{
		"then": true, "then, with the join token": true, "then (this deletes its keys)": true,
		"": false, "if noded then cannot reach the master": false, "thence": false,
	} {
		if got := GiveAdvice("wait").WithCondition(condition).IsContinuation(); got != want {
			t.Errorf("IsContinuation for %q is %t, want %t", condition, got, want)
		}
	}
}
