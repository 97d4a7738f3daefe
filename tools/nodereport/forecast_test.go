package nodereport

import (
	"strings"
	"testing"

	"rolekey/rpc"
)

func TestWhoseKeysGo(t *testing.T) {
	keys := []rpc.KeptKey{{Name: "bob"}, {Name: "alice"}, {Name: "bob"}}
	for want, got := range map[string]string{
		"are deleted from this machine: alice, bob\n":      FormatLeaveWarning(rpc.LeaveReply{Deleted: keys}),
		"would be deleted from this machine: alice, bob\n": ForecastLeave(rpc.LeaveReply{Deleted: keys}, false),
		"until they expire: alice, bob\nTo keep them":      ForecastLeave(rpc.LeaveReply{NoOwnKey: true, Kept: keys}, false),
		"machine: alice, bob\nRoot has no other":           ForecastLeave(rpc.LeaveReply{NoOwnKey: true, Kept: keys}, true),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := ForecastLeave(rpc.LeaveReply{NoOwnKey: true}, false); got != "" {
		t.Errorf("no administrators, and the forecast is %q", got)
	}
}

func TestSharedAccountIsNamed(t *testing.T) {
	keys := []rpc.KeptKey{{Name: "bob"}}
	r := rpc.LeaveReply{Account: "deploy", NoOwnKey: true, Kept: keys, Sessions: []string{"bob"}}
	for _, got := range []string{ForecastLeave(r, false), ForecastLeave(r, true), FormatLeaveWarning(r), FormatLeaveWarning(rpc.LeaveReply{Account: "deploy", NoOwnKey: true})} {
		if strings.Contains(strings.ToLower(got), "root") || !strings.Contains(got, "deploy") {
			t.Error(got)
		}
	}
}
