package audit

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
)

// refusal is a line that a client without a login can cause.
func refusal(act Act, remote string) Event {
	return Event{Act: act, Code: cluster.CodeUnauthorized, Caller: Caller{Remote: remote}}
}

// TestStrangersAreLimited: clients without a login cannot fill the disk, on any port, and
// cannot displace each other's lines. The log says how many more there were.
func TestStrangersAreLimited(t *testing.T) {
	for _, act := range []Act{RPCRefused, RAPICalled, JoinTokenRefused, "an act of tomorrow"} {
		synctest.Test(t, func(t *testing.T) {
			d := new(disk)
			l := start(t, Config{Path: "x", open: d.open})
			for i := range 5000 {
				l.Write(refusal(act, fmt.Sprintf("192.0.2.1:%d", i+1)))
			}
			l.Write(refusal(act, "192.0.2.2:1"))
			synctest.Wait()
			if got := d.lines(t); len(got) != peerBurst+1 || got[peerBurst].Count != 5000-peerBurst {
				t.Fatalf("%s: %d lines", act, len(got))
			}
			l.Write(refusal(act, "192.0.2.1:1"))
			time.Sleep(omittedReportDelay)
			synctest.Wait()
			got := d.lines(t)
			if last := got[len(got)-1]; last.Act != LinesLeftOut || last.Count != 1 {
				t.Errorf("%s: the last line is %+v", act, last)
			}
		})
	}
}

// TestManyStrangersAreLimited: many addresses together have one share.
func TestManyStrangersAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := new(disk)
		l := start(t, Config{Path: "x", open: d.open})
		for i := range 6000 {
			l.Write(refusal(RAPICalled, fmt.Sprintf("10.0.%d.%d:1", i/250, i%250)))
		}
		synctest.Wait()
		if n := len(d.lines(t)); n != allBurst {
			t.Errorf("%d lines", n)
		}
	})
}

// TestFloodLosesNoChange: while the disk is blocked, clients without a login can fill only
// their share of the queue. Events of authenticated users are always written.
func TestFloodLosesNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{hang: make(chan struct{})}
		l := start(t, Config{Path: "x", open: d.open})
		const changes = 1000
		for i := range 100 * changes {
			if i%100 == 0 {
				l.Write(Event{Act: RAPICalled, Op: "PUT", Caller: Caller{Actor: "user jack (RAPI)", Remote: "192.0.2.1:7"}})
			}
			e := refusal(RAPICalled, fmt.Sprintf("10.%d.%d.1:1", i/250%250, i%250))
			e.Target = string(slices.Repeat([]byte{1}, MaxText)) // makes the line as long as possible
			l.Write(e)
		}
		close(d.hang)
		synctest.Wait()
		done := 0
		for _, got := range d.lines(t) {
			if got.Outcome == OK {
				done++
			}
		}
		if done != changes || l.Lost() > 0 {
			t.Errorf("%d of %d changes are written, %d lines are lost", done, changes, l.Lost())
		}
	})
}
