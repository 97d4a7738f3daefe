package jobs

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/masterd/verify"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// lockSide is how a machine locks its data.
type lockSide struct {
	now     rpc.LockReply
	waits   bool // for somebody to unlock it
	fails   error
	ignores string // a person to whom it does not encrypt its lock key
	avoided string // the signing key that it replaced last
}

// askSigningKey makes the machine's next signing key, once for each that it must avoid.
func (m *machine) nextSigning(t *testing.T, o *rpc.SigningOrder) {
	t.Helper()
	if o == nil || len(o.Avoid) == 0 || m.lock.avoided == string(o.Avoid[0]) {
		return
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Error(err)
	}
	m.signing, m.lock.avoided = key, string(o.Avoid[0])
}

// Lock implements Locker.
func (w *world) Lock(ctx context.Context, node cluster.NodeID, r rpc.LockRequest) (reply rpc.LockReply, err error) {
	err = w.call(ctx, "lock "+w.name(node), func() error {
		m := w.machines[node]
		switch {
		case !m.up:
			return errors.New("no route to host")
		case m.lock.waits:
			return errors.New("connection refused")
		case m.lock.fails != nil:
			return m.lock.fails
		case r.On != w.lab.S.Lock.On || r.Generation > w.lab.S.Lock.Generation:
			w.t.Errorf("asked for %+v, the state has %+v", r, w.lab.S.Lock)
		}
		m.lock.now = rpc.LockReply{On: w.lab.S.Lock.On, Generation: w.lab.S.Lock.Generation}
		for _, p := range w.lab.S.Recipients() {
			if m.lock.ignores != p.Name {
				m.lock.now.Recipients = append(m.lock.now.Recipients, p.Name)
			}
		}
		reply = m.lock.now
		return nil
	})
	return reply, err
}

// Alive implements prover.
func (w *world) Alive(_ context.Context, node cluster.NodeID) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if m := w.machines[node]; !m.up || m.lock.waits {
		return errors.New("connection refused")
	}
	return nil
}

const (
	autolock   = `{"OP_ID":"OP_CLUSTER_LOCK","on":true}`
	noAutolock = `{"OP_ID":"OP_CLUSTER_LOCK","on":false}`
)

// lockWorld is a cluster of five nodes, three of them candidates, where alice and bob can
// decrypt.
func lockWorld(t *testing.T) *world {
	w := newWorld(t, 5, 3)
	for _, name := range []string{"alice", "bob"} {
		w.do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, Recipient: "age1" + name}})
	}
	return w
}

// secrets are what a candidate keeps locked, by what the state shows of it.
func (w *world) secrets() (all []string) {
	s := w.State()
	all = append(all, "CA "+cluster.DigestOf(s.CA.Key.Reveal()).String(), "RAPI "+s.RAPI.Since.String())
	for _, n := range s.Candidates() {
		all = append(all, "client "+n.Keys.Client[0].String(), "signing "+cluster.DigestOf(n.Keys.Signing).String())
		for _, k := range n.Keys.SSH {
			all = append(all, "ssh "+string(k.Blob))
		}
	}
	return all
}

// kept returns what has not been replaced.
func (w *world) kept(old []string) error {
	for _, s := range w.secrets() {
		if slices.Contains(old, s) {
			return fmt.Errorf("%q is as before", s)
		}
	}
	return nil
}

// TestG7AutolockSurvivesItsMaster kills the master before or after every other one of its
// calls. In the end all candidates have locked their data, and then got new keys of every kind.
func TestG7AutolockSurvivesItsMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	synctest.Test(t, func(t *testing.T) {
		calls := 1
		for i := -1; i < calls; i += 2 {
			w := lockWorld(t)
			old := w.secrets()
			id := w.submit(autolock)
			if i >= 0 {
				w.dieAt, w.after = i, i%4 == 1
				if err := w.reign(id); err != nil && !errors.Is(err, errDead) {
					t.Fatalf("crash %d: the master stopped: %v", i, err)
				}
				w.dieAt = -1
			}
			j := w.finish(id)
			wantSuccess(t, j, `[]`)
			if i < 0 {
				calls = len(w.calls)
			}
			first := slices.IndexFunc(w.calls, func(c string) bool { return strings.HasPrefix(c, "create") || strings.HasPrefix(c, "prepare") })
			for n := 1; n <= 3; n++ {
				if at := slices.Index(w.calls, "lock "+string(statetest.Name(n))); at < 0 || at > first {
					t.Errorf("crash %d: %s got new keys before it locked its data", i, statetest.Name(n))
				}
			}
			if s := w.State(); !s.Lock.On || len(s.Lock.Exposed) > 0 || s.Params.SSHKeyStorage != cluster.StorageAgent {
				t.Errorf("crash %d: %+v, SSH keys in %q", i, s.Lock, s.Params.SSHKeyStorage)
			}
			if err := errors.Join(w.kept(old), w.rolled()); err != nil {
				t.Errorf("crash %d: %v (%s)", i, err, strings.Join(w.calls, ", "))
			}
		}
	})
}

// TestAutolockNamesWhoIsAway, and the same job again finishes it when the node is back.
func TestAutolockNamesWhoIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lockWorld(t)
		w.at(3).up = false
		j := w.finish(w.submit(autolock))
		wantSuccess(t, j, `[["not_locked","node3.lab.test"]]`)
		if log := logOf(j); !strings.Contains(log, "WARNING: node node3.lab.test: the disk is readable") || !strings.Contains(log, "no route to host") {
			t.Errorf("log %s", log)
		}
		if got := w.State().Lock.Exposed; !slices.Equal(got, []cluster.NodeID{statetest.ID(3)}) {
			t.Errorf("exposed: %v", got)
		}
		old := w.secrets()
		wantSuccess(t, w.finish(w.submit(autolock)), `[["not_locked","node3.lab.test"]]`)
		if !slices.Equal(old, w.secrets()) {
			t.Error("keys were renewed although no node had locked its data since")
		}
		w.back(3)
		wantSuccess(t, w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_RENEW_DUE"}`)), `[]`) // as the master does by itself
		old = w.secrets()
		wantSuccess(t, w.finish(w.submit(autolock)), `[]`)
		if err := w.kept(old); err != nil || len(w.State().Lock.Exposed) > 0 {
			t.Errorf("exposed: %v, %v", w.State().Lock.Exposed, err)
		}
	})
}

func TestAutolockOff(t *testing.T) {
	w := lockWorld(t)
	w.finish(w.submit(autolock))
	old := w.secrets()
	j := w.finish(w.submit(noAutolock))
	wantSuccess(t, j, `[]`)
	if !strings.Contains(logOf(j), "The disks of master candidates are readable") || w.at(2).lock.now.On || !slices.Equal(old, w.secrets()) {
		t.Errorf("log %s", logOf(j))
	}
}

// TestAutolockIsRefused where nobody could unlock a node, and over the network.
func TestAutolockIsRefused(t *testing.T) {
	for op, says := range map[string]string{
		autolock: "nobody has a recipient key",
		`{"OP_ID":"OP_CLUSTER_LOCK","on":false,"rapi":true}`: "Only root on the master",
		`{"OP_ID":"OP_CLUSTER_LOCK"}`:                        "Please say whether to lock",
	} {
		w := newWorld(t, 3, 3)
		if j := w.finish(w.submit(op)); j.Status != state.JobError || !strings.Contains(j.Error, says) || w.State().Lock.On {
			t.Errorf("%s: %s: %s", op, j.Status, j.Error)
		}
	}
}

// TestAutolockWithFewCandidates warns and goes on.
func TestAutolockWithFewCandidates(t *testing.T) {
	w := newWorld(t, 2, 2)
	w.do(state.KindLock, state.LockChange{Shared: new("age1safe")})
	j := w.finish(w.submit(autolock))
	wantSuccess(t, j, `[]`)
	if !strings.Contains(logOf(j), "WARNING: The cluster has 2 master candidate(s)") {
		t.Errorf("log %s", logOf(j))
	}
}

// TestRelockNamesWhoCanStillBeRead after an unlock key was replaced.
func TestRelockNamesWhoCanStillBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lockWorld(t)
		w.do(state.KindLock, state.LockChange{Shared: new("age1safe")})
		w.finish(w.submit(autolock))
		w.at(2).lock.waits = true
		old := w.secrets()
		j := w.finish(w.submit(`{"OP_ID":"OP_CLUSTER_LOCK","shared":"age1other"}`))
		wantSuccess(t, j, `[["not_locked","node2.lab.test"]]`)
		log := logOf(j)
		for _, says := range []string{"node2.lab.test: has not encrypted its data with new keys yet: it waits for somebody to unlock it", "gnt-cluster renew-crypto", "when all candidates have new data keys: repeat that"} {
			if !strings.Contains(log, says) {
				t.Errorf("%q is not in %s", says, log)
			}
		}
		if s := w.State(); s.Lock.Shared != "age1other" || w.at(3).lock.now.Generation != s.Lock.Generation || !slices.Equal(old, w.secrets()) {
			t.Errorf("%+v", s.Lock)
		}
	})
}

// TestNewPersonCanUnlock: when the job that adds a recipient key has ended, that person can unlock
// every candidate that it does not name. The next job may take the keys of all others.
func TestNewPersonCanUnlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lockWorld(t)
		w.finish(w.submit(autolock))
		const key = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
		w.at(2).lock.ignores = "carol"
		j := w.finish(w.submit(admin("carol", `"new":true,"recipient":"`+key+`"`)))
		wantSuccess(t, j, `[["until","never"],["recipient","`+key+`"],["not_locked","node2.lab.test"]]`)
		if !slices.Contains(w.at(3).lock.now.Recipients, "carol") || !strings.Contains(logOf(j), "node2.lab.test: cannot be unlocked with the new key yet") {
			t.Errorf("node3 can be unlocked by %v; log %s", w.at(3).lock.now.Recipients, logOf(j))
		}
	})
}

// TestG9StolenDiskGetsNoKeys: a thief who starts a stolen disk has the keys of noded, which
// answers every order of the master. Without the locked keys the machine gets no others.
func TestG9StolenDiskGetsNoKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, before := range [][]string{nil, {toShared}} {
			w := lockWorld(t).setUp(before...)
			w.finish(w.submit(autolock))
			thief := w.at(2)
			thief.lock.waits = true
			known := w.node(2)
			thief.ssh.held, thief.ssh.ever = nil, nil
			for _, op := range []string{runRenewCA, renewCerts, runRenewDue, renew(`"new_signing_keys":true`), `{"OP_ID":"OP_CLUSTER_SSH_KEYS"}`, renew(`"new_ssh_keys":true`)} {
				w.finish(w.submit(op))
			}
			n := w.node(2)
			if !slices.Equal(n.Keys.Client, known.Keys.Client) || !slices.Equal(n.Keys.Signing, known.Keys.Signing) {
				t.Error("the map lists other keys of the thief")
			}
			for _, k := range thief.ssh.ever {
				if names := w.opens(k); len(names) > 0 {
					t.Errorf("an SSH key of the thief opens %v", names)
				}
			}
		}
	})
}

// TestRepairFinishesAutolock by a job of its own.
func TestRepairFinishesAutolock(t *testing.T) {
	w := lockWorld(t)
	w.finish(w.submit(autolock))
	w.do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{statetest.ID(3)}})
	old := w.secrets()
	w.findings = []*verify.Finding{{Row: textform.VerifyRow{Level: "ERROR", Object: "node", Name: "node3.lab.test"}, Node: statetest.ID(3), Repair: verify.RepairLock}}
	id := w.submit(`{"OP_ID":"OP_CLUSTER_VERIFY","repair":true}`)
	w.finish(id)
	wantSuccess(t, w.finish(id+1), `[]`)
	if err := w.kept(old); err != nil || len(w.State().Lock.Exposed) > 0 {
		t.Errorf("exposed: %v, %v", w.State().Lock.Exposed, err)
	}
}
