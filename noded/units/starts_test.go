package units

import (
	"context"
	"testing"
	"time"

	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
)

var withPermit = outcome{listed: true, pending: true, restart: true, state: active, restarts: 1}

func (n *node) checkFailure(when string, want rpc.ServiceFailure) {
	n.t.Helper()
	s := n.reportService()
	isDown := s.State == stopped && s.Failed && s.Confirmed == nil
	if s.Failure != want || isDown != (want != "") {
		n.t.Errorf("%s: %+v, want the failure %q", when, s, want)
	}
}

func TestFailingStarts(t *testing.T) {
	for _, lasts := range []time.Duration{3 * time.Second, 8 * time.Second, 29 * time.Second} {
		runNode(t, systemtest.Unit{CrashesAfter: lasts}, []Grant{restarting}, func(n *node) {
			n.setAnswer(granted)
			n.changeContent()
			passTime(lasts)
			for range 40 {
				passTime(time.Second)
				n.checkFailure("in the loop", rpc.FailureStarts)
			}
			if len(n.State()) > 0 || n.CountBehind() != 1 {
				t.Errorf("it keeps the turn, or is not counted: %+v", n.State())
			}
			n.systemd.SetSilent(true)
			passTime(time.Minute)
			n.checkFailure("while systemd is silent", rpc.FailureStarts)
			n.systemd.SetSilent(false)
			n.killDaemon()
			n.systemd.Reboot()
			n.startDaemon()
			n.checkFailure("after a reboot", rpc.FailureStarts)
			n.systemd.Install(app, systemtest.Unit{})
			n.changeContent()
			n.step.Store(int64(time.Hour))
			passTime(29 * time.Second)
			n.checkFailure("soon after the repair", rpc.FailureStarts)
			passTime(2 * time.Second)
			n.checkOutcome("repaired", outcome{state: active, restarts: 2})
		})
	}
}

func TestRareCrashIsNoFailure(t *testing.T) {
	runNode(t, systemtest.Unit{CrashesAfter: time.Minute}, []Grant{reloading}, func(n *node) {
		n.systemd.Start(app)
		for range 20 {
			passTime(11 * time.Second)
			n.checkFailure("each start lasts", "")
		}
	})
}

func TestTurnNeedsLastingStart(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.setAnswer(granted)
		n.changeContent()
		passTime(5 * time.Second)
		n.systemd.Crash(app)
		passTime(time.Hour)
		n.systemd.Start(app)
		n.checkOutcome("started by root", withPermit)
		n.killDaemon()
		n.startDaemon()
		passTime(9 * time.Second)
		n.checkOutcome("after nine seconds", withPermit)
		passTime(2 * time.Second)
		n.checkOutcome("after eleven", outcome{state: active, restarts: 1})
	})
}

func TestChangeDuringTurnIsAnotherRestart(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.setAnswer(granted)
		n.changeContent()
		since := n.State()[0].Since
		n.setAnswer(blocked)
		passTime(5 * time.Second)
		n.changeContent()
		during := n.State()[0].Since
		passTime(time.Minute)
		if after := n.State()[0].Since; !during.Equal(since) || after.Sub(since).Round(time.Second) != 5*time.Second {
			t.Errorf("due since %v, then %v, then %v", since, during, after)
		}
	})
}

// probePort answers after portDelay, and refuses if that is negative.
func (n *node) probePort(ctx context.Context, _ ProbeTarget) (ProbeResult, error) {
	delay := time.Duration(n.portDelay.Load())
	select {
	case <-time.After(delay):
		return ProbeResult{Answered: delay >= 0}, nil
	case <-ctx.Done():
		return ProbeResult{}, ctx.Err()
	}
}

func TestTurnFailsWithoutAnswer(t *testing.T) {
	checked := restarting
	checked.Check.Name = "app"
	for name, fault := range map[string]func(*node){
		"the port refuses":  func(n *node) { n.portDelay.Store(-1) },
		"the port hangs":    func(n *node) { n.portDelay.Store(int64(time.Hour)) },
		"systemd is silent": func(n *node) { n.systemd.SetSilent(true) },
	} {
		runNode(t, systemtest.Unit{}, []Grant{checked}, func(n *node) {
			n.setAnswer(granted)
			n.changeContent()
			fault(n)
			n.killDaemon()
			n.startDaemon()
			n.step.Store(int64(-time.Hour))
			if passTime(119 * time.Second); len(n.State()) != 1 || !n.State()[0].Pending {
				t.Errorf("%s, and the turn has ended: %+v", name, n.State())
			}
			passTime(2 * time.Second)
			n.checkFailure(name, rpc.FailureTurn)
			n.checkOutcome(name, outcome{state: stopped, restarts: 1})
			n.portDelay.Store(int64(2 * time.Second))
			n.systemd.SetSilent(false)
			passTime(20 * time.Second)
			n.checkOutcome("with the answer", outcome{state: active, restarts: 1})
		})
	}
}
