package sshcommand

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
	"rolekey/tests/harness/waittest"
)

// TestDrainWaitsOnlyForLoginsUnderWay: open sessions, connections without a session and
// strangers delay no switch.
func TestDrainWaitsOnlyForLoginsUnderWay(t *testing.T) {
	const candidate, stranger = "127.77.0.31", "127.77.0.32"
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "LoginGraceTime 0", "key")
	f := system.LoginFilter{From: []netip.Prefix{netip.MustParsePrefix(candidate + "/32")}, Local: []netip.Addr{d.Addr.Addr()}, Port: d.Addr.Port()}
	drain := func() (took time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			drainLogins(t.Context(), f)
			took = time.Since(began)
		})
		return took
	}
	dial := func(from string) {
		c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", d.Addr.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
	}
	d.Login(candidate, "key").Runs("echo; exec cat")
	d.Login(candidate, "key").Forwards()
	dial(stranger)
	if took := drain(); took != 0 {
		t.Errorf("no login is under way, and it waits for %s", took)
	}
	dial(candidate)
	waittest.Wait{Limit: time.Minute}.UntilTrue(t, "the kernel lists the connection", func() bool {
		undecided, _ := system.Proc.UndecidedLogins(f)
		return len(undecided) > 0
	})
	if took := drain(); took != drainTime {
		t.Errorf("a login is under way, and it waits for %s", took)
	}
}
