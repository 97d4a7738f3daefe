package noded

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// TestG4OlderViewIsNotWrittenLast: whoever looks after authorized_keys while a
// map takes a key away does not bring it back.
func TestG4OlderViewIsNotWrittenLast(t *testing.T) {
	t.Parallel()
	w, h := founded(t)
	other := joined(t, w)
	id, m := h.member().id.Node, h.member()
	for range 5 {
		w.promote(other, false)
		w.mustPush(id)
		w.mustPush(other.member().id.Node)
		public, _, _ := strings.Cut(other.read(other.cfg.Paths.SSHPublicKey()), " rolekey:")
		if !strings.Contains(h.authorizedKeys(), public) {
			t.Fatalf("the candidate's key is not there:\n%s", h.authorizedKeys())
		}
		before := m.keeper.View()
		release := m.ssh.Hold()
		looked := make(chan error, 1)
		go func() { looked <- m.upkeep.Authorize(t.Context()) }()
		w.demote(other.member().id.Node)
		pushed := make(chan error, 1)
		go func() {
			_, err := w.push(id)
			pushed <- err
		}()
		h.poll("the map is in force", func() bool { return m.keeper.View() != before })
		release()
		if err := errors.Join(<-pushed, <-looked); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(h.authorizedKeys(), public) {
			t.Fatalf("a key that was taken away is back:\n%s", h.authorizedKeys())
		}
		w.mustPush(other.member().id.Node)
	}
}

// TestG4AckComesLast: when a node acknowledges a demotion, its authorized_keys
// has lost the key and its masterd has confirmed the map.
func TestG4AckComesLast(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	w.promote(second, false)
	id := second.member().id.Node
	w.mustPush(id)
	w.mustPush(first.member().id.Node)
	if !strings.Contains(first.authorizedKeys(), id.String()) {
		t.Fatal("the promoted node's key is not authorized")
	}
	caller := w.caller(second.masterd.certificate)
	state := func() error {
		return caller.Call(t.Context(), nodedOf(first.member().id.Node), rpc.MethodState, "", nil, new(rpc.NodeState))
	}
	if err := state(); err != nil {
		t.Fatal(err)
	}
	var told atomic.Bool
	first.masterd.setFail(func(path string) error {
		told.CompareAndSwap(false, path == rpc.LocalView)
		return nil
	})
	w.demote(id)
	ack := w.mustPush(first.member().id.Node)
	if strings.Contains(first.authorizedKeys(), id.String()) || !told.Load() {
		t.Errorf("at the acknowledgement: masterd told %v, keys\n%s", told.Load(), first.authorizedKeys())
	}
	if ack.Version != w.at() || !ack.Durable || !ack.Fresh || len(ack.Faults) > 0 || len(ack.Missing) > 0 {
		t.Errorf("ack %+v", ack)
	}
	lease := time.Until(ack.LeaseUntil)
	if lease <= 0 || lease > 120*time.Second || ack.SSHUntil.Before(time.Now()) {
		t.Errorf("lease ends in %s, ssh at %s", lease, ack.SSHUntil)
	}
	wantCode(t, "the demoted node", state(), cluster.CodeNotInMap)
}

// TestG4HungMasterdIsTold: a masterd that does not confirm is a problem of the
// acknowledgement, and does not keep it back.
func TestG4HungMasterdIsTold(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, first := founded(t)
	hang := make(chan struct{})
	first.masterd.setFail(func(string) error { <-hang; return nil })
	t.Cleanup(func() { close(hang) })
	w.next(func(*candmap.Map) {})
	ack := w.mustPush(first.member().id.Node)
	if ack.Version != w.at() || !ack.OnlyMasterdLags || !slices.ContainsFunc(listProblems(ack), func(p string) bool { return strings.Contains(p, "did not confirm the map") }) {
		t.Errorf("ack %+v", ack)
	}
	limited, cancel := first.member().masterd.LimitWait(t.Context())
	defer cancel()
	if _, ok := limited.Deadline(); !ok {
		t.Error("the next acknowledgement would wait as long again")
	}
}

// TestG4BlockProblemIsTold: what keeps authorized_keys from following is in
// the acknowledgement; the gate follows all the same.
func TestG4BlockProblemIsTold(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	// At once: noded puts back a file that is gone.
	link := filepath.Join(t.TempDir(), "link")
	first.editFiles(func() {
		if err := errors.Join(os.Symlink("/dev/null", link), os.Rename(link, first.cfg.SSH.AuthorizedKeys)); err != nil {
			t.Fatal(err)
		}
	})
	w.next(func(*candmap.Map) {})
	ack := w.mustPush(first.member().id.Node)
	if ack.Version != w.at() || !slices.ContainsFunc(listProblems(ack), func(p string) bool { return strings.Contains(p, "authorized_keys") }) {
		t.Errorf("ack %+v", ack)
	}
}

// TestG5DemotedLosesKeys: the keys go with the role, those of masterd too, and
// although the first attempt fails.
func TestG5DemotedLosesKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, _ := founded(t)
	second := joined(t, w)
	w.promote(second, false)
	id := second.member().id.Node
	w.mustPush(id)
	dir := sshkeys.KeyDir{Path: second.cfg.Paths.SSHDir()}
	if held, err := dir.Held(); err != nil || len(held) != 1 {
		t.Fatalf("%d ssh keys, %v", len(held), err)
	}
	wantCode(t, "destroying a candidate's keys", w.call(id, rpc.MethodKeyDestroy, "", struct{}{}, nil), cluster.CodeConflict)
	second.masterd.setFail(failOnce(rpc.LocalKeysDestroy))
	w.demote(id)
	w.mustPush(id)
	select {
	case <-second.masterd.gone:
	case <-time.After(patience):
		t.Fatal("masterd was not asked")
	}
	if files, err := dir.Present(); err != nil || len(files) > 0 {
		t.Errorf("the ssh key: %q, %v", files, err)
	}
	var reply rpc.KeyDestroyReply
	if err := w.call(id, rpc.MethodKeyDestroy, "", struct{}{}, &reply); err != nil || len(reply.Problems) > 0 {
		t.Errorf("destroying once more: %+v, %v", reply, err)
	}
}

// TestG5MasterdHearsFirst: a masterd to which the news of the role's end is still
// on its way hears it before it is to destroy keys; a new role waits for no more.
func TestG5MasterdHearsFirst(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	second := joined(t, w)
	w.promote(second, false)
	id := second.member().id.Node
	w.mustPush(id)
	second.masterd.setFail(func(path string) error {
		if path == rpc.LocalView {
			return errLost
		}
		return nil
	})
	second.masterd.setLate(true)
	w.demote(id)
	w.mustPush(id)
	var reply rpc.KeyDestroyReply
	if err := w.call(id, rpc.MethodKeyDestroy, "", struct{}{}, &reply); err != nil || len(reply.Problems) != 1 {
		t.Errorf("destroying keys that masterd uses: %+v, %v", reply, err)
	}
	wantCode(t, "making others meanwhile", w.call(id, rpc.MethodKeyCreate, "", makeKeyRequest(), nil), cluster.CodeBusy)
	second.masterd.setFail(nil)
	if err := w.call(id, rpc.MethodKeyCreate, "", makeKeyRequest(), nil); err != nil {
		t.Errorf("making the keys of a new role: %v", err)
	}
}
