package cli

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// lockMaster is a master whose jobs succeed, and the identity of alice, who can unlock.
func lockMaster(t *testing.T) (*machine, *age.X25519Identity) {
	m := master(t, 3)
	m.ends(succeeds(`[]`))
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return m, id
}

func (m *machine) recipient(name, key string) {
	m.b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, Recipient: key}})
}

func (m *machine) jobs() (list []string) {
	s, err := m.b.State()
	if err != nil {
		m.t.Fatal(err)
	}
	for _, j := range s.SortedJobs() {
		list = append(list, j.Summary...)
	}
	return list
}

func TestAutolock(t *testing.T) {
	m, id := lockMaster(t)
	_, stranger := lockMaster(t)
	own, other := m.file("own", id.String()+"\n"), m.file("other", stranger.String()+"\n")
	m.fail(ExitFailed, "Nobody has a recipient key", Cluster, "modify", "--autolock=yes", "--identity", own)
	m.recipient("alice", id.Recipient().String())
	m.fail(ExitFailed, "is not the private key of any recipient key: alice", Cluster, "modify", "--autolock=yes", "--identity", other)
	m.fail(ExitFailed, "proves no recipient key", Cluster, "modify", "--autolock=yes", "--proof", "aaaa-bbbb-cccc-dddd")
	m.fail(ExitFailed, "give it alone", Cluster, "modify", "--autolock=yes", "--candidate-pool-size=3")
	m.fail(ExitFailed, "go with --autolock=yes", Cluster, "modify", "--identity", own)
	if jobs := m.jobs(); len(jobs) > 0 {
		t.Fatalf("jobs %v", jobs)
	}
	if r := m.run(Cluster, "modify", "--autolock=yes", "--identity", own); r.code != ExitOK {
		t.Fatalf("%+v", r)
	}
	m.ends(succeeds(`[["not_locked","node3.lab.test"]]`))
	r := m.run(Cluster, "modify", "--autolock=no")
	if r.code != ExitPending || !strings.Contains(r.err, "node3.lab.test") || strings.Contains(r.err, "Autolock is on") {
		t.Errorf("%+v", r)
	}
	if jobs := strings.Join(m.jobs(), " "); jobs != "CLUSTER_LOCK(on) CLUSTER_LOCK(off)" {
		t.Errorf("jobs %s", jobs)
	}
	m.b.Do(state.KindLock, state.LockChange{On: new(true)})
	if r := m.run(Cluster, "modify", "--autolock=yes"); r.code != ExitPending {
		t.Errorf("to finish it, no proof is needed: %+v", r)
	} else if !strings.Contains(r.err, "Autolock is on. After a reboot") {
		t.Errorf("it does not say what the next reboot needs: %+v", r)
	}
}

// TestAutolockByCode: somebody decrypts the printed message with another program.
func TestAutolockByCode(t *testing.T) {
	m, id := lockMaster(t)
	m.recipient("alice", id.Recipient().String())
	r := m.run(Cluster, "modify", "--autolock=yes")
	if r.code != ExitDeclined || !strings.HasPrefix(r.out, "-----BEGIN AGE ENCRYPTED FILE-----") || !strings.Contains(r.err, "--proof CODE") {
		t.Fatalf("%+v", r)
	}
	plain, err := recipients.Open([]byte(r.out), id)
	if err != nil {
		t.Fatal(err)
	}
	m.want(Cluster, "modify", "--autolock=yes", "--proof", string(plain))
}

func TestUnlockKeyIsPrintedOnce(t *testing.T) {
	m, _ := lockMaster(t)
	out := m.want(Cluster, "unlock-key", "new")
	ids, err := age.ParseIdentities(strings.NewReader(out))
	if err != nil || len(ids) != 1 {
		t.Fatalf("%v: %s", err, out)
	}
	s, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	for _, j := range s.Jobs {
		if op := string(j.Ops[0]); strings.Contains(op, "AGE-SECRET") || !strings.Contains(out, "# public key: age1") || !strings.Contains(op, `"shared":"age1`) {
			t.Errorf("job %s", op)
		}
	}
}

// TestUnlockKeyNeedsItsOutput: a key that nobody has must not replace another.
func TestUnlockKeyNeedsItsOutput(t *testing.T) {
	m, _ := lockMaster(t)
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		t.Skip("no /dev/full")
	}
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	var text strings.Builder
	if code := m.runAs(func(*app) {}, full, &text, Cluster, "unlock-key", "new"); code != ExitFailed || !strings.Contains(text.String(), "nothing was changed") || len(m.jobs()) > 0 {
		t.Errorf("exit code %d, jobs %v: %s", code, m.jobs(), text.String())
	}
}

// TestUnlockKeyMayBeInUse: only after a refusal may the printed key be destroyed. A job that
// fails, or that this command cannot follow to its end, may have replaced the key before.
func TestUnlockKeyMayBeInUse(t *testing.T) {
	m, _ := lockMaster(t)
	const destroy, keep = "is not in use: destroy it", "may be in use. Keep it"
	for says, u := range map[string]state.JobUpdate{
		keep:    {Status: state.JobError, Error: new("a majority of the voters did not sign"), OpResult: []json.RawMessage{json.RawMessage(`["OpExecError",["a majority of the voters did not sign"]]`)}},
		destroy: {Status: state.JobError, Error: new("no"), OpResult: []json.RawMessage{json.RawMessage(`["OpPrereqError",["no","wrong_state"]]`)}},
	} {
		m.ends(u)
		if r := m.run(Cluster, "unlock-key", "new"); r.code != ExitFailed || !strings.Contains(r.err, says) {
			t.Errorf("%q: %+v", says, r)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	m.b.OnSubmit = func(int64, map[string]any) { stop() } // Ctrl-C while the job runs
	var out, text strings.Builder
	code := Run(ctx, Cluster, []string{"--root", m.at.Root, "unlock-key", "new"}, &out, &text)
	if code != ExitFailed || !strings.Contains(text.String(), keep) {
		t.Errorf("interrupted: exit code %d: %s", code, text.String())
	}
}

func TestLockedNodesInLists(t *testing.T) {
	m := master(t, 2)
	m.b.Promote(2)
	m.b.Confirm(rapi.NodeStatus{Node: statetest.ID(2), Version: cluster.Version{Epoch: 1, Version: 1}, Reachable: true, Locked: true})
	if r := m.run(Node, "list", "-o", "name,locked"); !strings.Contains(r.err, "gnt-cluster unlock node2.lab.test") || !strings.Contains(r.out, "Y") {
		t.Errorf("%+v", r)
	}
	if out := m.want(Cluster, "info"); !strings.Contains(out, "autolock: False") || !strings.Contains(out, "locked master candidates:\n    - node2.lab.test") {
		t.Errorf("%s", out)
	}
}

// TestRemovedPersonCanReadADisk: then the command does not end with success.
func TestRemovedPersonCanReadADisk(t *testing.T) {
	m, id := lockMaster(t)
	m.recipient("alice", id.Recipient().String())
	m.recipient("bob", id.Recipient().String())
	m.ends(succeeds(`[["recipient","none"],["not_locked","node3.lab.test"]]`))
	if r := m.run(Cluster, "admin", "remove", "bob"); r.code != ExitPending || !strings.Contains(r.err, "disk that does not follow yet: node3.lab.test") {
		t.Errorf("%+v", r)
	}
}
