package leavetext

import (
	"strings"
	"testing"
	"time"

	"rolekey/rpc"
)

func TestWarning(t *testing.T) {
	alice := rpc.KeptKey{Name: "alice", Fingerprint: "SHA256:x", From: "192.0.2.0/24\x1b", Until: time.Date(2027, 1, 24, 9, 0, 0, 0, time.UTC)}
	for want, reply := range map[string]rpc.LeaveReply{
		"Add one to /root/keys before you log out":                                 {NoOwnKey: true, File: "/root/keys"},
		"\n  alice SHA256:x from 192.0.2.0/24\\u001b until 2027-01-24T09:00:00Z\n": {NoOwnKey: true, Kept: []rpc.KeptKey{alice}},
	} {
		if got := Warning(reply); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := Warning(rpc.LeaveReply{File: "/root/keys"}); got != "" {
		t.Errorf("root has a key, and the warning is %q", got)
	}
}
