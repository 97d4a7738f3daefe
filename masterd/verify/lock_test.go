package verify

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// Lock implements Locker.
func (f *field) Lock(_ context.Context, node cluster.NodeID, r rpc.LockRequest) (rpc.LockReply, error) {
	if err := f.lockErrs[node]; err != nil {
		return rpc.LockReply{}, err
	}
	reply := rpc.LockReply{Generation: r.Generation, On: r.On, TPM: f.tpm[node]}
	for _, to := range f.lab.S.Recipients() {
		reply.Recipients = append(reply.Recipients, to.Name)
	}
	return reply, nil
}

func ageKey(t *testing.T) string {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id.Recipient().String()
}

// lockedField is a cluster that locks its data, which alice can unlock.
func lockedField(t *testing.T) *field {
	t.Helper()
	f := newField(t)
	f.lockErrs = map[cluster.NodeID]error{}
	f.lab.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Recipient: ageKey(t)}})
	f.lab.Do(state.KindLock, state.LockChange{On: new(true)})
	f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHKeyStorage: new(cluster.StorageAgent)}})
	f.lab.Do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{}})
	f.publish()
	return f
}

// wantOne fails the test unless the only finding has this text, remedy and repair.
func (f *field) wantOne(text, remedy string, repair Repair) {
	f.t.Helper()
	_, lines := f.run()
	if len(f.report.Findings) != 1 || !strings.Contains(lines[0], text) {
		f.t.Errorf("want only %q: %q", text, lines)
		return
	}
	if got := f.report.Findings[0]; !strings.Contains(got.Row.Remedy, remedy) || got.Repair != repair {
		f.t.Errorf("%q: remedy %q, repair %q", text, got.Row.Remedy, got.Repair)
	}
}

func TestLocks(t *testing.T) {
	f := lockedField(t)
	if ok, lines := f.run(); !ok || len(lines) > 0 || !slices.ContainsFunc(f.lines, func(l string) bool { return strings.Contains(l, "are locked; they can be unlocked by: alice") }) {
		t.Fatalf("%q", f.lines)
	}
	f.at(2).MasterdLocked, f.at(2).Client, f.at(2).PrivateKey, f.at(2).PublicKey = true, nil, false, nil
	f.wantOne("node2.lab.test:Its keys are locked", "gnt-cluster unlock node2.lab.test", RepairNone)
	if !strings.Contains(strings.Join(f.lines, "\n"), "unlocked by: alice. This is not known for node2.lab.test: ") {
		t.Errorf("got %q, want no claim that alice can unlock the locked node", f.lines)
	}

	f = lockedField(t)
	f.lockErrs[statetest.ID(3)] = errors.New("no space left on device")
	f.wantOne("Its data is still encrypted with older keys", "journalctl --unit=rolekey-masterd", RepairNone)

	f.lockErrs[statetest.ID(3)] = cluster.Errorf(cluster.CodeUnavailable, "connection refused")
	if _, lines := f.run(); len(lines) > 0 {
		t.Errorf("a masterd that is down has no old keys: %q", lines)
	}

	f = lockedField(t)
	f.lab.Do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{statetest.ID(3)}})
	f.wantOne("may still hold readable keys", "gnt-cluster verify --repair", RepairLock)
	f.lockErrs[statetest.ID(3)] = errors.New("no space left on device")
	f.wantOne("Its disk is readable, with the keys that make it a master candidate: no space", "gnt-node modify --offline=yes --auto-promote node3.lab.test", RepairNone)
}

// TestG9LostKeysAreNoReasonForNewOnes: verify --repair gives nobody the role of candidate
// who has a stolen disk and the network.
func TestG9LostKeysAreNoReasonForNewOnes(t *testing.T) {
	f := lockedField(t)
	f.at(2).MasterKeys, f.at(2).Client = false, nil
	f.run()
	found := false
	for _, g := range f.report.Findings {
		if g.Repair == RepairRekey {
			t.Errorf("%q is repaired by new keys", g.Row.Text)
		}
		found = found || strings.Contains(g.Row.Remedy, "the disk may be stolen: gnt-node remove node2.lab.test")
	}
	if !found {
		t.Errorf("%q", f.lines)
	}
}

func TestRecipientKeys(t *testing.T) {
	f := lockedField(t)
	set := func(a state.Admin) {
		a.Name = "bob"
		f.lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &a})
		f.publish()
	}
	set(state.Admin{Recipient: "age1bob"})
	f.wantOne("bob:The recipient key cannot be used", "gnt-cluster admin modify bob --recipient KEY", RepairNone)
	set(state.Admin{Recipient: ageKey(t), Until: f.lab.Now.Add(-time.Hour)})
	f.run()
	if !slices.ContainsFunc(f.report.Findings, func(g *Finding) bool {
		return strings.Contains(g.Row.Text, "the recipient key can still decrypt") && strings.Contains(g.Row.Remedy, "within a minute")
	}) {
		t.Errorf("%q", f.lines)
	}
}

// TestStoppedMasterdExplainsMissingSSHKey checks that verify blames the disk of a reverted candidate, and
// not the SSH key that the candidate cannot get under autolock while its masterd is stopped.
func TestStoppedMasterdExplainsMissingSSHKey(t *testing.T) {
	const damage = "this disk is a restored or cloned copy"

	for name, edit := range map[string]func(*field){
		"no key":       func(f *field) { f.at(2).PrivateKey, f.at(2).PublicKey = false, nil },
		"unlisted key": func(f *field) { f.at(2).PublicKey = f.at(3).PublicKey },
	} {
		t.Run(name, func(t *testing.T) {
			f := lockedField(t)
			edit(f)
			f.at(2).MasterdDamage = damage
			f.wantOne(damage, "restored from a snapshot", RepairNone)

			f = lockedField(t)
			edit(f)
			f.wantOne("SSH key", "verify --repair", RepairSSHKeys)

			f = newField(t)
			edit(f)
			f.at(2).MasterdDamage = damage
			if _, lines := f.run(); len(lines) != 2 {
				t.Errorf("without autolock: got %q, want the disk and the SSH key as separate errors", lines)
			}
		})
	}
}

// TestMasterdThatIsDownExplainsMissingSSHKey checks that verify, like status, reports a stopped masterd
// instead of the SSH key even if the candidate's disk is intact.
func TestMasterdThatIsDownExplainsMissingSSHKey(t *testing.T) {
	f := lockedField(t)
	f.at(2).Client, f.at(2).PrivateKey, f.at(2).PublicKey = nil, false, nil
	f.wantOne("master daemon does not answer", "rolekey-masterd", RepairNone)

	f = newField(t)
	f.at(2).Client, f.at(2).PrivateKey, f.at(2).PublicKey = nil, false, nil
	if _, lines := f.run(); len(lines) != 2 {
		t.Errorf("without autolock: got %q, want masterd and the SSH key as separate errors", lines)
	}
}
