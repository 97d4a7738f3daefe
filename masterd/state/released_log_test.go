package state_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"rolekey/masterd/state/statetest"
)

// TestLevel8Vector: a log of release 0.4.0 leads from its first snapshot to its second, and both are
// read whole. That release's code wrote the files, so they must never be written again.
//
// The first snapshot is of a recovery that has missed the removal of one of dana's selectors. The log
// reports that, renews a grant, rotates its authority without node 4, and has a join token of alice's.
func TestLevel8Vector(t *testing.T) {
	checkReleasedLog(t, "0.4.0", `"other_selectors":true`, `"renewals":[`, `"left_behind":[`, `"person":"alice"`)
}

// TestLevel9Vector is the same for release 0.5.0.
//
// The first snapshot is of an unconfirmed restore, with two former CAs. The log has ticks, revokes a
// certificate, ends a job with an unknown end, and accepts an older configuration of Ganeti.
func TestLevel9Vector(t *testing.T) {
	checkReleasedLog(t, "0.5.0", `"unconfirmed":{`, `"running":{`, `"keep":`, `"end_unknown":`, `"serial":5`)
}

// TestLevel10Vector is the same for release 0.6.0.
//
// The first snapshot has a secret that a demoted node knows. The log stores the keys of root on two
// machines, removes one of them, and demotes two candidates with certificates, of which one returns.
func TestLevel10Vector(t *testing.T) {
	checkReleasedLog(t, "0.6.0", `"root_keys":{`, `"complete":true`, `"known_to":[`, `"last_revoked":`, `Z","incarnation":1}`)
}

// TestLevel11Vector is the same for release 0.7.0.
//
// The log stores the reported access of three machines, removes one of the machines, and adds another
// again at a new address. It also holds a node for a maintenance in Ganeti.
func TestLevel11Vector(t *testing.T) {
	checkReleasedLog(t, "0.7.0", `"sightings":{`, `"account":"deploy"`, `"maintenance":true`, `"incarnation":2`)
}

// TestLevel12Vector is the same for release 0.8.0.
//
// The log twice replaces a secret that a demoted node knows, and confirms once that the service has the new
// value. It then replaces that node's machine, whose key of root is known.
func TestLevel12Vector(t *testing.T) {
	checkReleasedLog(t, "0.8.0", `"replaced":[{"secret":"token"`, `"machines":[{"node":"1507c263-`, `"root_keys":{"1507c263-`)
}

// TestLevel13Vector is the same for release 0.9.0. Its log has the commands to which level 14 gives further
// effects, so the test fails if such an effect is applied at level 13.
//
// The log takes a secret from a node, removes a person who has a join token and an API user, and replaces
// an SSH key that is also a recipient key. It demotes a candidate, sets a secret back to the value that the
// candidate knows, drops a CA, and takes a name from a certificate. It then ends two runs of verify.
func TestLevel13Vector(t *testing.T) {
	checkReleasedLog(t, "0.9.0", `"last_verify":{`, `"person":"bob"`, `"addresses":["10.77.0.4"]`)
}

// checkReleasedLog replays the vector of a release, whose second snapshot must have the members.
func checkReleasedLog(t *testing.T, release string, members ...string) {
	read := func(name string) []byte {
		b, err := os.ReadFile(filepath.Join("testdata", release, name))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	before, after := read("before"), read("after")
	for _, member := range members {
		if !bytes.Contains(after, []byte(member)) {
			t.Errorf("the vector lacks %s", member)
		}
	}
	for name, stored := range map[string][]byte{"before": before, "after": after} {
		if !bytes.Equal(snapshot(t, mustDecode(t, stored)), stored) {
			t.Errorf("the snapshot %q changes when it is read and written", name)
		}
	}
	l := &statetest.Lab{TB: t, S: mustDecode(t, before), Term: 1}
	for command := range bytes.Lines(read("log")) {
		l.Apply(bytes.TrimSuffix(command, []byte("\n")))
	}
	if !bytes.Equal(snapshot(t, l.S), after) {
		t.Error("the log leads to another state than it did in the release")
	}
}
