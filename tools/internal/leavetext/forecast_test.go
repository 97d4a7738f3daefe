package leavetext

import (
	"strings"
	"testing"

	"rolekey/rpc"
)

func TestWhoseKeysGo(t *testing.T) {
	keys := []rpc.KeptKey{{Name: "bob"}, {Name: "alice"}, {Name: "bob"}}
	for want, got := range map[string]string{
		"are deleted from this machine: alice, bob\n":      Warning(rpc.LeaveReply{Deleted: keys}),
		"would be deleted from this machine: alice, bob\n": Forecast(rpc.LeaveReply{Deleted: keys}, false),
		"until they expire: alice, bob\nTo keep them":      Forecast(rpc.LeaveReply{NoOwnKey: true, Kept: keys}, false),
		"machine: alice, bob\nRoot has no other":           Forecast(rpc.LeaveReply{NoOwnKey: true, Kept: keys}, true),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := Forecast(rpc.LeaveReply{NoOwnKey: true}, false); got != "" {
		t.Errorf("no administrators, and the forecast is %q", got)
	}
}

func TestSharedAccountIsNamed(t *testing.T) {
	keys := []rpc.KeptKey{{Name: "bob"}}
	r := rpc.LeaveReply{Account: "deploy", NoOwnKey: true, Kept: keys, Sessions: []string{"bob"}}
	for _, got := range []string{Forecast(r, false), Forecast(r, true), Warning(r), Warning(rpc.LeaveReply{Account: "deploy", NoOwnKey: true})} {
		if strings.Contains(strings.ToLower(got), "root") || !strings.Contains(got, "deploy") {
			t.Error(got)
		}
	}
}
