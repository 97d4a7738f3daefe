package health

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state/statetest"
)

func TestUnsureEmergencyKeyIsUnknownWithoutANotice(t *testing.T) {
	lab, keys := foundWithAlice(t)
	unsure := &[]string{"SHA256:other"}
	for name, report := range map[string]readiness.Node{
		"alone":                  {UnsureKeys: unsure},
		"beside an everyday key": {HasEmergencyKey: new(true), EmergencyKeys: &[]string{keys[0].Fingerprint()}, UnsureKeys: unsure},
	} {
		nodes := map[cluster.NodeID]readiness.Node{statetest.ID(1): report}
		k := assessEmergencyKey(lab.S, nodes, lab.Now)
		if notices := listEmergencyNotices(lab.S, nodes, k); len(k.UnknownOn) != 1 || len(notices) > 0 {
			t.Errorf("%s: got %+v with %+v, want unknown and no notice", name, k, notices)
		}
	}
}

func TestEmergencyAdviceBeginsWithTheObstacle(t *testing.T) {
	lab, _ := foundWithAlice(t)
	for _, c := range []struct {
		obstacle      *readiness.Obstacle
		detail, first string
	}{
		{nil, "", "ssh-copy-id"},
		{&readiness.Obstacle{Cause: "of-a-later-release", Place: "x"}, "", "ssh-copy-id"},
		{&readiness.Obstacle{Cause: readiness.CauseSetting, Place: "PermitRootLogin"}, "the login: PermitRootLogin", "reload sshd"},
		{&readiness.Obstacle{Cause: readiness.CauseForcedCommand, Place: "\x1b" + strings.Repeat("x", 9999)}, `\u001b`, "delete that line"},
	} {
		nodes := map[cluster.NodeID]readiness.Node{statetest.ID(1): {HasEmergencyKey: new(false), Obstacle: c.obstacle}}
		notice := listEmergencyNotices(lab.S, nodes, assessEmergencyKey(lab.S, nodes, lab.Now))[0]

		detail := notice.Subjects[0].Detail
		if !strings.Contains(detail, c.detail) || (detail == "") != (c.detail == "") || len(detail) > 2*readiness.MaxPlace {
			t.Errorf("got the detail %q, want %q in it", detail, c.detail)
		}
		if got := fmt.Sprint(notice.Remedies[0]); !strings.Contains(got, c.first) {
			t.Errorf("got the first remedy %s, want %q", got, c.first)
		}
	}
}
