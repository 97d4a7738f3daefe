package access

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestWhichRevocationsAreUnseen(t *testing.T) {
	for _, c := range []struct {
		name          string
		delay, uptime time.Duration // of the enforcement
		first, last   time.Duration // of the period, counted from the revocation
		isUnchecked   bool
	}{
		{"on time while blind", time.Second, day, -time.Hour, day, false},
		{"on a slow node", 5 * time.Second, day, -time.Hour, day, false},
		{"just after noded's start", 5 * time.Second, time.Second, -time.Hour, day, true},
		{"late while blind", time.Hour, day, -time.Hour, day, true},
		{"blind for a part of the delay", time.Hour, day, time.Minute, 2 * time.Minute, true},
		{"blind before the revocation", time.Hour, day, -time.Hour, -time.Minute, false},
		{"blind after the enforcement", time.Hour, day, 2 * time.Hour, day, false},
	} {
		m := newLoginWorld(t, remaining.LevelUses)
		previous := m.S.Head().Version
		m.take("bob")
		start := m.S.HeadMap().Issued
		m.wait(2 * day)
		age := func(d time.Duration) time.Duration { return m.Now.Sub(start.Add(d)) }

		f := FetchedLogins{Asked: m.Now, Received: m.Now}
		f.Unseen.Periods = []rpc.UnseenPeriod{{Cause: string(audit.UnseenJournalLevel), FirstAge: age(c.first), LastAge: age(c.last)}}
		f.Unseen.Enforcements = []rpc.Enforcement{{Previous: previous, Version: m.S.Head().Version, Age: age(c.delay), Uptime: c.uptime}}
		m.hear(1, 2, 3, 4)
		m.edit(m.node, func(n *Node) { n.Report.Unseen = JudgeUnseen(m.S, m.S.Node(statetest.ID(m.node)), f) })

		list, _ := DescribeGaps(m.observe())
		if got := fmt.Sprint(list); strings.Contains(got, "MaxLevelStore") != c.isUnchecked {
			t.Errorf("%s: got %s", c.name, got)
		}

		ofBob, ofOthers := gaps{}, gaps{}
		a := newAssessment(m.observe())
		a.noteUndecidedOf(ofBob, a.keys)
		a.noteUndecidedOf(ofOthers, nil)
		if (len(ofBob) > 0) != c.isUnchecked || !ofBob.areLasting() || len(ofOthers) > 0 {
			t.Errorf("%s: bob has the gaps %v, and others have %v", c.name, ofBob, ofOthers)
		}
	}
}
