package jobs

import (
	"crypto/rsa"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// runAdmin changes a person, and returns the job's log.
func (w *world) runAdmin(t *testing.T, name, fields string) string {
	t.Helper()
	j := w.finish(w.submit(admin(name, fields)))
	if j.Status != state.JobSuccess {
		t.Fatalf("%s %.200s: %s", name, fields, j.Error)
	}
	return logOf(j)
}

// refuseAdmin checks that a change is refused, in a dry run with the same words.
func (w *world) refuseAdmin(t *testing.T, name, fields, says string) {
	t.Helper()
	dry, real := w.finish(w.submit(admin(name, fields+`,"dry_run":true`))), w.finish(w.submit(admin(name, fields)))
	if !strings.Contains(real.Error, says) || dry.Error != real.Error {
		t.Errorf("%s %.200s: %q, in a dry run %q; want %q", name, fields, real.Error, dry.Error, says)
	}
}

func makeRSAKey(t *testing.T, bits, serial int) cluster.SSHKey {
	t.Helper()
	key, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(int64(2*serial+1)), bits-1, 1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	return sshkeys.KeyOf(key)
}

func TestAdminIsWarnedOfOtherLines(t *testing.T) {
	w := newWorld(t, 3, 1)
	key := personalKey(t)
	w.at(2).foreign = []rpc.RootKey{{Key: key, File: "/k", Line: 7}}
	w.at(3).foreign = []rpc.RootKey{{Key: key, File: "/k", Line: 1, Options: []string{"command"}, Refuses: true, First: true}}
	const limits, noShell = "person alice: node node2.lab.test: the limits (--from, --until) do not hold", "node3.lab.test: a key opens no shell"
	if log := w.runAdmin(t, "alice", `"new":true,"ssh":`+keyJSON(t, key)); strings.Contains(log, "limits") || !strings.Contains(log, noShell) {
		t.Errorf("without limits: %s", log)
	}
	const from = `"from":["192.0.2.0/24"]`
	for _, fields := range []string{from + `,"dry_run":true`, from, from, `"from":[],"until":"2199-01-01T00:00:00Z"`} {
		if log := w.runAdmin(t, "alice", fields); strings.Count(log, "the limits") != 1 || !strings.Contains(log, limits) {
			t.Errorf("%s: %s", fields, log)
		}
	}
	w.finish(w.submit(`{"OP_ID":"OP_NODE_SET_PARAMS","node_name":"node3","offline":true}`))
	for fields, want := range map[string]int{from: 2, `"no_end":true`: 0} {
		if j := w.finish(w.submit(admin("alice", fields))); len(selectResults(t, j, "incomplete")) != want {
			t.Errorf("%s beside a line and an offline node: %s", fields, j.OpResult[0])
		}
	}
}

// TestDryRunDoubtsTruncatedLines: a node lists the lines with a person's key first only once the cluster has
// that key.
func TestDryRunDoubtsTruncatedLines(t *testing.T) {
	w := newWorld(t, 2, 1)
	w.at(2).foreign = slices.Repeat([]rpc.RootKey{{Key: personalKey(t), File: "/k", Line: 1}}, rpc.MaxRootKeys)
	fields := `"new":true,"from":["192.0.2.0/24"],"ssh":` + keyJSON(t, personalKey(t))

	for _, isDry := range []bool{true, false} {
		log := w.runAdmin(t, "alice", fmt.Sprintf(`%s,"dry_run":%t`, fields, isDry))
		if strings.Contains(log, "did not say whether the keys") != isDry {
			t.Errorf("dry run %t: got %s, want the doubt only in a dry run", isDry, log)
		}
	}
}

func TestAdminNamesDifferInMoreThanCase(t *testing.T) {
	w := newWorld(t, 2, 1)
	w.runAdmin(t, "alice", `"new":true,"ssh":`+keyJSON(t, personalKey(t)))
	w.refuseAdmin(t, "Alice", `"new":true,"ssh":`+keyJSON(t, personalKey(t)), "differs only in case")
	stored := state.AdminChange{Name: "ALICE", Set: &state.Admin{Name: "ALICE", SSH: []cluster.SSHKey{personalKey(t)}}}
	if _, err := w.Change(t.Context(), state.KindAdmin, stored, "an earlier release", ""); err != nil {
		t.Fatal(err)
	}
	w.runAdmin(t, "ALICE", `"add_ssh":`+keyJSON(t, personalKey(t)))
	w.runAdmin(t, "ALICE", `"remove":true`)
}

func TestAdminKeysByNameAndComment(t *testing.T) {
	w := newWorld(t, 2, 1)
	laptop, desk := makeRSAKey(t, 3072, 1), personalKey(t)
	add := fmt.Sprintf(`"new":true,"ssh":%s,"comments":{%q:"laptop",%q:"desk\n\u001b1"}`, keyJSON(t, laptop, desk), sshkeys.Fingerprint(laptop), sshkeys.Fingerprint(desk))
	w.runAdmin(t, "alice", add)
	public, err := ssh.ParsePublicKey(laptop.Blob)
	if err != nil {
		t.Fatal(err)
	}
	remove := fmt.Sprintf(`"remove_ssh":[%q,%q]`, ssh.FingerprintLegacyMD5(public), sshkeys.Fingerprint(laptop))
	w.refuseAdmin(t, "alice", remove+`,"add_ssh":`+keyJSON(t, laptop), "both removed and added")
	w.refuseAdmin(t, "alice", `"remove_ssh":["all"],"ssh":`+keyJSON(t, laptop), "would be removed, too")
	w.refuseAdmin(t, "alice", `"remove_ssh":[""]`, "has no SSH key")
	w.runAdmin(t, "alice", remove)
	if a := w.State().Admin("alice"); len(a.SSH) != 1 || len(a.Comments) != 1 || a.Comments[sshkeys.Fingerprint(desk)] != "desk 1" {
		t.Errorf("%d keys, comments %q", len(a.SSH), a.Comments)
	}
}

// TestAdminLimits checks the values that the reference states.
func TestAdminLimits(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	w := newWorld(t, 2, 1)
	w.refuseAdmin(t, "a", `"new":true,"ssh":`+keyJSON(t, makeRSAKey(t, 16384, 0)), "RSA with 16000 bits")
	w.runAdmin(t, "a", `"new":true,"dry_run":true,"ssh":`+keyJSON(t, makeRSAKey(t, 16000, 0)))
	for n := range 122 {
		w.runAdmin(t, fmt.Sprint("p", n/8), fmt.Sprintf(`"new":%t,"add_ssh":%s`, n%8 == 0, keyJSON(t, makeRSAKey(t, 4096, n))))
	}
	w.refuseAdmin(t, "p15", `"add_ssh":`+keyJSON(t, makeRSAKey(t, 4096, 122)), "would have 65805 bytes, the limit is 65536")
	w.refuseAdmin(t, "p0", `"add_ssh":`+keyJSON(t, personalKey(t)), "a person can have 8")
	w = newWorld(t, 2, 1)
	for n := range candmap.MaxAllPeople - 1 { // without SSH keys, so that the maps stay small
		a := state.Admin{Name: fmt.Sprint("p", n)}
		w.do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
	}
	w.runAdmin(t, "last", `"new":true,"ssh":`+keyJSON(t, personalKey(t)))
	w.refuseAdmin(t, "late", `"new":true,"ssh":`+keyJSON(t, personalKey(t)), "257 administrators, the limit is 256")
}
