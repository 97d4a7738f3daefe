package nodereport

import (
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/readiness"
	"rolekey/rpc"
)

func TestWarning(t *testing.T) {
	alice := rpc.KeptKey{Name: "alice", Fingerprint: "SHA256:x", From: "192.0.2.0/24\x1b", Until: time.Date(2027, 1, 24, 9, 0, 0, 0, time.UTC)}
	for want, reply := range map[string]rpc.LeaveReply{
		"Add one to /root/keys before you log out":                                 {NoOwnKey: true, File: "/root/keys"},
		"\n  alice SHA256:x from 192.0.2.0/24\\u001b until 2027-01-24T09:00:00Z\n": {NoOwnKey: true, Kept: []rpc.KeptKey{alice}},
	} {
		if got := FormatLeaveWarning(reply); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := FormatLeaveWarning(rpc.LeaveReply{File: "/root/keys"}); got != "" {
		t.Errorf("root has a key, and the warning is %q", got)
	}
}

func TestObstacleIsNamedAndAdvisedOnlyIfCertain(t *testing.T) {
	for _, isUnsure := range []bool{false, true} {
		r := rpc.LeaveReply{NoOwnKey: true, Obstacle: &readiness.Obstacle{Cause: readiness.CauseSetting, Place: "AllowUsers", IsUnsure: isUnsure}}
		withKeys := r
		withKeys.Kept = []rpc.KeptKey{{Name: "alice"}}

		for _, got := range []string{ForecastLeave(r, false), ForecastLeave(withKeys, false), FormatLeaveWarning(r), FormatLeaveWarning(withKeys)} {
			if !strings.Contains(got, "the login: AllowUsers\n") || strings.Contains(got, "reload sshd") == isUnsure {
				t.Errorf("unsure: %t: got %q; want the setting, and advice only if it is certain", isUnsure, got)
			}
		}
	}
}
