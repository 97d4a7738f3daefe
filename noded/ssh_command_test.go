package noded

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshcommand"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// authorizeBy has the roster say how sshd learns the keys.
func (w *world) authorizeBy(way cluster.SSHAuthorize) {
	ssh := cluster.DefaultSSHSettings
	ssh.Authorize = way
	w.settle(candmap.Settings{Name: "dev.example", SSH: &ssh}, func(*candmap.Map) {})
}

// foundedWithSSHD is a cluster of one node with a sshd.
func foundedWithSSHD(t *testing.T) (*world, *host, *fakeSSHD) {
	t.Helper()
	h := newHost(t)
	f := newFakeSSHD(t, h)
	return foundedOn(t, h), h, f
}

// follows checks that the node is as the setting says, to the last file.
func (f *fakeSSHD) follows(way cluster.SSHAuthorize) error {
	asks := way == cluster.AuthorizeCommand
	note := exists(filepath.Join(f.h.cfg.Paths.NodeDir(), sshcommand.NoteFile))
	if f.asking() != asks || f.h.dropIn() != asks || f.h.inFile() == asks || note {
		return fmt.Errorf("%s: sshd asks %v, drop-in %v, keys in the file %v, note %v", way, f.asking(), f.h.dropIn(), f.h.inFile(), note)
	}
	return f.opens(f.h.ownKey())
}

// switchWait is how long an acknowledgement waits for a switch; see package sshcommand.
const switchWait = 2 * time.Second

// pushSwitch delivers a map that begins a switch, and returns the acknowledgement that has its
// result. That is the first one, unless it waited as long as it may. Then the switch goes on
// in the background until ended holds.
func (w *world) pushSwitch(h *host, ended func() bool) rpc.MapAck {
	w.t.Helper()
	id, began := h.member().id.Node, time.Now()
	if ack := w.mustPush(id); time.Since(began) < switchWait {
		return ack
	}
	eventually(w.t, "the switch ends", ended)
	return w.mustPush(id)
}

// switchTo has the roster say how sshd learns the keys, and delivers that.
func (f *fakeSSHD) switchTo(w *world, way cluster.SSHAuthorize) rpc.MapAck {
	w.t.Helper()
	w.authorizeBy(way)
	return w.pushSwitch(f.h, func() bool { return f.follows(way) == nil })
}

func TestAuthorizeByCommand(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	id := h.member().id.Node
	for _, way := range []cluster.SSHAuthorize{cluster.AuthorizeCommand, cluster.AuthorizeFile, cluster.AuthorizeCommand} {
		ack := f.switchTo(w, way)
		if len(ack.Faults) > 0 || ack.SSHCommand != (way == cluster.AuthorizeCommand) || ack.SSHUntil.Equal(ack.LeaseUntil) != ack.SSHCommand {
			t.Errorf("%s: acknowledged with %+v", way, ack)
		}
		if err := f.follows(way); err != nil {
			t.Error(err)
		}
	}
	if f.opens(newSSHKey(t)) == nil {
		t.Error("a stranger is let in")
	}
	before := f.reloads
	h.stop()
	if f.opens(newSSHKey(t)) == nil || f.opens(h.ownKey()) == nil {
		t.Error("somebody is let in without noded")
	}
	h.up()
	w.mustPush(id)
	w.hears(h)
	if err := f.follows(cluster.AuthorizeCommand); err != nil || f.reloads != before {
		t.Errorf("after a restart: %v, sshd was told to reload %d times", err, f.reloads-before)
	}

	// Without SSH in the map nothing of it stays.
	w.next(func(m *candmap.Map) { m.Candidates[0].SSH = nil })
	w.mustPush(id)
	if f.asking() || h.dropIn() || h.inFile() {
		t.Errorf("with ssh_setup=no sshd asks %v, drop-in %v, keys %v", f.asking(), h.dropIn(), h.inFile())
	}
}

func TestLeaveTakesTheDropInAway(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	f.switchTo(w, cluster.AuthorizeCommand)
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil {
		t.Fatal(err)
	}
	if f.asking() || h.dropIn() || h.inFile() {
		t.Errorf("left, and sshd asks %v, drop-in %v, keys %v", f.asking(), h.dropIn(), h.inFile())
	}
}

// TestG4AnswersFollowTheLease: a stale map lets nobody in, unless the policy
// says so.
func TestG4AnswersFollowTheLease(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	id, key := h.member().id.Node, h.ownKey()
	f.switchTo(w, cluster.AuthorizeCommand)
	w.next(func(m *candmap.Map) { m.LeaseSeconds = 1 })
	w.mustPush(id)
	await(t, h.member(), "the map becomes stale", func() bool { return !h.member().keeper.Fresh() })
	if f.opens(key) == nil {
		t.Error("a stale node lets its key in")
	}
	var reply rpc.AuthorizedKeysReply
	err := h.post(rpc.LocalAuthorizedKeys, rpc.AuthorizedKeysRequest{User: set(t, h), Blob: key.PublicKey().Marshal()}, &reply)
	wantCode(t, "a stale node", err, cluster.CodeMapStale)
	if reply.Lines != "" {
		t.Errorf("it answers %q", reply.Lines)
	}
	w.next(func(m *candmap.Map) { m.Policy = cluster.PolicyBestEffort })
	ack := w.mustPush(id)
	await(t, h.member(), "the map becomes stale", func() bool { return !h.member().keeper.Fresh() })
	if err := f.opens(key); err != nil {
		t.Errorf("under best_effort: %v", err)
	}
	if !ack.SSHUntil.IsZero() {
		t.Errorf("under best_effort there is a bound, %s", ack.SSHUntil)
	}
}

func set(t *testing.T, h *host) string {
	t.Helper()
	s, err := h.d.sshd.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s.Account.Name
}

// TestAnswersAreForOneAccountAndKey.
func TestAnswersAreForOneAccountAndKey(t *testing.T) {
	t.Parallel()
	w, h, _ := foundedWithSSHD(t)
	other := joined(t, w)
	w.promote(other, false)
	w.mustPush(h.member().id.Node)
	w.mustPush(other.member().id.Node)
	ask := func(user string, key ssh.PublicKey) string {
		var reply rpc.AuthorizedKeysReply
		if err := h.local.Do(t.Context(), http.MethodPost, rpc.LocalAuthorizedKeys, rpc.AuthorizedKeysRequest{User: user, Blob: key.Marshal()}, &reply); err != nil {
			t.Fatal(err)
		}
		return reply.Lines
	}
	mine := ask(set(t, h), other.ownKey().PublicKey())
	if n := strings.Count(mine, "rolekey:"); n != 1 || !strings.Contains(mine, `from="`+other.addr().String()+`"`) || strings.Contains(mine, "expiry") {
		t.Errorf("the answer is %q", mine)
	}
	if got := ask("nobody", other.ownKey().PublicKey()) + ask(set(t, h), newSSHKey(t).PublicKey()); got != "" {
		t.Errorf("for another account, and another key: %q", got)
	}
	w.next(func(m *candmap.Map) { m.SSHReach = cluster.ReachMaster })
	w.mustPush(h.member().id.Node)
	if got := ask(set(t, h), other.ownKey().PublicKey()); got != "" {
		t.Errorf("with ssh_reach=master another candidate gets %q", got)
	}
}

// TestForeignCommandAppears: the drop-in gives way to a command that sshd gets later, as by its options.
func TestForeignCommandAppears(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	f.switchTo(w, cluster.AuthorizeCommand)
	f.set("foreign", "authorizedkeyscommand /opt/keys %u\n")
	h.d.sshd.Forget()
	h.member().upkeep.Recheck()
	w.authorizeBy(cluster.AuthorizeCommand)
	w.mustPush(h.member().id.Node)
	eventually(t, "the keys are in the file", func() bool { return f.follows(cluster.AuthorizeFile) == nil })
}

// TestForeignSettingsStay: authorized_keys stays in use, and it is told why.
func TestForeignSettingsStay(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	id := h.member().id.Node
	f.deaf = true
	for _, c := range []struct{ file, text, says string }{
		{"foreign", "authorizedkeyscommand /opt/keys %u\n", "sshd_config has an AuthorizedKeysCommand of its own (/opt/keys %u)"},
		{"exclude", "x", "put this line at its beginning: Include "},
		{"broken", "x", "Bad configuration option"},
		{"deaf", "x", "refuses a key without asking noded"},
	} {
		f.set(c.file, c.text)
		w.authorizeBy(cluster.AuthorizeCommand)
		h.d.sshd.Forget()
		h.d.command.Recheck()
		ack := w.pushSwitch(h, func() bool {
			_, problems := h.member().checkKeyCommand()
			return strings.Contains(fmt.Sprint(problems), c.says)
		})
		if ack.SSHCommand || len(ack.Faults) != 1 || !strings.Contains(listProblems(ack)[0], c.says) || strings.HasPrefix(listProblems(ack)[0], "apply") {
			t.Errorf("%s: acknowledged with %+v", c.file, ack)
		}
		if f.asking() || h.dropIn() || !h.inFile() {
			t.Errorf("%s: sshd asks %v, drop-in %v, keys in the file %v", c.file, f.asking(), h.dropIn(), h.inFile())
		}
		var s rpc.NodeState
		if err := w.call(id, rpc.MethodState, "", nil, &s); err != nil || !strings.Contains(fmt.Sprint(s.BlockProblems), c.says) {
			t.Errorf("%s: it tells %q, %v", c.file, s.BlockProblems, err)
		}
		f.set(c.file, "")
	}
	f.deaf = false
	h.d.Reload()
	awaitAnswer(t, func() error { return f.follows(cluster.AuthorizeCommand) })
	h.d.sshd.Forget()
	f.set("foreign", "authorizedkeyscommand /opt/keys %u\n")
	h.d.Reload()
	awaitAnswer(t, func() error {
		if h.dropIn() || !h.inFile() {
			return errors.New("a new foreign command is not seen")
		}
		return nil
	})
}

// awaitAnswer asks until the answer is good.
func awaitAnswer(t *testing.T, question func() error) {
	t.Helper()
	waittest.Wait{Limit: patience}.Until(t, "a good answer", question)
}

// TestG7SwitchCrashes: noded dies at each step of a switch, and at each step
// before the keys open the node. The next start finishes.
func TestG7SwitchCrashes(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	for _, way := range []cluster.SSHAuthorize{cluster.AuthorizeCommand, cluster.AuthorizeFile} {
		for n := 0; ; n++ {
			if crashed := crashSwitch(t, way, n); !crashed {
				if n < 3 {
					t.Errorf("%s: only %d steps", way, n)
				}
				break
			}
		}
	}
}

// crashSwitch has noded die at the nth step, and reports whether there was one.
func crashSwitch(t *testing.T, way cluster.SSHAuthorize, n int) (crashed bool) {
	t.Helper()
	w, h, f := foundedWithSSHD(t)
	key, stranger := h.ownKey(), newSSHKey(t)
	if way == cluster.AuthorizeFile {
		f.switchTo(w, cluster.AuthorizeCommand)
	}
	var mu sync.Mutex
	seen, name := 0, ""
	h.upWith(func(step string) error {
		if !strings.HasPrefix(step, "sshd") {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if err := f.opens(key); err != nil {
			t.Errorf("%s, at %q: the master's key: %v", way, step, err)
		}
		if f.opens(stranger) == nil {
			t.Errorf("%s, at %q: a stranger is let in", way, step)
		}
		if seen++; seen > n { // nothing is done after a crash
			name = cmp.Or(name, step)
			return errors.New("crash")
		}
		return nil
	})
	w.hears(h)
	w.authorizeBy(way)
	w.pushSwitch(h, func() bool {
		mu.Lock()
		defer mu.Unlock()
		return name != "" || f.follows(way) == nil
	})
	h.stop()
	if !f.asking() {
		if err := f.opens(key); err != nil {
			t.Errorf("%s, after a crash at %q: sshd does not ask, and the keys do not open: %v", way, name, err)
		}
	}
	h.up()
	w.hears(h)
	awaitAnswer(t, func() error { return f.follows(way) })
	h.stop()
	return name != ""
}

// TestAnswerDoesNotWaitForSSHD: a login gets its answer while noded waits for sshd to tell its
// configuration. On a busy machine that takes longer than the login waits.
func TestAnswerDoesNotWaitForSSHD(t *testing.T) {
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	f.switchTo(w, cluster.AuthorizeCommand)
	f.set("hangs", "yes")
	var reading sync.WaitGroup
	var isRead atomic.Bool
	defer reading.Wait()
	defer os.Remove(filepath.Join(f.dir, "hangs"))
	h.d.sshd.Forget()
	reading.Go(func() {
		_, _ = h.d.sshd.Settings(t.Context()) // only its duration matters
		isRead.Store(true)
	})
	eventually(t, "sshd is asked", func() bool { return exists(filepath.Join(f.dir, "hanging")) })
	if err := f.opens(h.ownKey()); err != nil || isRead.Load() {
		t.Errorf("the login: %v; it has waited for sshd: %v", err, isRead.Load())
	}
}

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
	if ack.SSHCommand || !strings.Contains(fmt.Sprint(listProblems(ack)), "until noded has tested") {
		t.Errorf("acknowledged with %+v", ack)
	}
	awaitAnswer(t, func() error { return f.follows(cluster.AuthorizeCommand) })
}
