package noded

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/testing/suite"
)

// awaitFailure waits until an attempt has failed, and checks how often sshd was reloaded so far.
func (f *fakeSSHD) awaitFailure(t *testing.T, reloads int) {
	t.Helper()
	awaitAnswer(t, func() error {
		if err := f.h.member().upkeep.Authorize(t.Context()); err != nil {
			return err
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.reloads != reloads || f.h.dropIn() || !f.h.inFile() {
			return fmt.Errorf("%d reloads, want %d; drop-in %v, keys in the file %v", f.reloads, reloads, f.h.dropIn(), f.h.inFile())
		}
		return nil
	})
	// The upkeep may still be ending the attempt. It must read the clock before the test moves it.
	if err := f.h.member().upkeep.Authorize(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestFailingSwitchBacksOff: an sshd that does not ask noded is reloaded at growing intervals, and
// at once when the administrator asks for it.
func TestFailingSwitchBacksOff(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	f := newFakeSSHD(t, h)
	f.deaf = true
	var ahead atomic.Int64
	h.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	w := foundedOn(t, h)
	w.authorizeBy(cluster.AuthorizeCommand)
	w.mustPush(h.member().id.Node)
	for _, step := range []struct {
		after   time.Duration
		reloads int
	}{{0, 2}, {3 * time.Minute, 2}, {3 * time.Minute, 4}, {8 * time.Minute, 4}, {3 * time.Minute, 6}} {
		ahead.Add(int64(step.after))
		f.awaitFailure(t, step.reloads)
	}
	h.d.Reload()
	f.awaitFailure(t, 8)
}

// TestHopelessSwitchReloadsNothing: a drop-in that sshd would not read is no reason to reload it.
func TestHopelessSwitchReloadsNothing(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	f.set("exclude", "x")
	w.authorizeBy(cluster.AuthorizeCommand)
	w.mustPush(h.member().id.Node)
	f.awaitFailure(t, 0)
}

// TestSlowSwitchHoldsNoMap: while a login is under way, the node acknowledges the map and keeps the
// keys in the file. It completes the switch by itself.
func TestSlowSwitchHoldsNoMap(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: h.addr().AsSlice()}}
	silent, err := dialer.Dial("tcp", net.JoinHostPort(h.addr().String(), fmt.Sprint(h.cfg.Ports.SSH)))
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	w.authorizeBy(cluster.AuthorizeCommand)
	ack := w.mustPush(h.member().id.Node)
	if ack.SSHCommand || !strings.Contains(fmt.Sprint(ack.Problems), "until noded has tested") {
		t.Errorf("acknowledged with %+v", ack)
	}
	awaitAnswer(t, func() error { return f.follows(cluster.AuthorizeCommand) })
}
