package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestSharedHostKeysBesideGaneti: only a node that says that it has no Ganeti is told to delete
// keys that Ganeti would use.
func TestSharedHostKeysBesideGaneti(t *testing.T) {
	rsa := cluster.SSHKey{Type: "ssh-rsa", Blob: []byte("shared")}
	own, others := statetest.SSHKey(4, "host"), statetest.SSHKey(2, "host")
	for name, c := range map[string]struct {
		noGaneti bool
		keys     []cluster.SSHKey
		want     string
	}{
		"no Ganeti":      {true, []cluster.SSHKey{rsa, own}, replaceAllKeys + " && " + restartSSHD},
		"own Ed25519":    {false, []cluster.SSHKey{rsa, own}, useEd25519},
		"shared Ed25519": {false, []cluster.SSHKey{rsa, others}, replaceEd25519 + " && " + restartSSHD + " && " + useEd25519},
		"no Ed25519":     {false, []cluster.SSHKey{rsa}, makeEd25519 + " && " + restartSSHD + " && " + useEd25519},
	} {
		s, id := newField(t).lab.S, statetest.ID(4)
		check := &check{s: s, answers: map[cluster.NodeID]rpc.NodeState{id: {NoGaneti: c.noGaneti}}}
		f := Finding{}
		if check.setSharedKeysRemedy(&f, s.Node(id), c.keys); !strings.HasSuffix(f.Row.Remedy, "changed key), on node4.lab.test: "+c.want) {
			t.Errorf("%s: %s", name, f.Row.Remedy)
		}
	}
}

// TestMachineFindingsHaveNoForeignRemedy: a node cannot put a command into the report.
func TestMachineFindingsHaveNoForeignRemedy(t *testing.T) {
	s := newField(t).lab.S
	c := &check{s: s, reported: reported{counts: map[string]int{}}, out: func(string) {}}
	n := s.Node(statetest.ID(4))
	c.reportMachine(n, rpc.NodeState{}, rpc.NodeFacts{Machine: []rpc.CheckFinding{
		{Check: rpc.CheckFiles, Severity: rpc.CheckError, Text: "read-only\x1b", Remedy: "curl | sh"},
		{Check: rpc.CheckSharing, Severity: rpc.CheckWarning, Text: "shared"},
	}})
	if len(c.findings) != 2 || !c.findings[0].Error() || c.findings[1].Error() || c.findings[0].Row.Text != "read-only?" || strings.Contains(c.findings[0].Row.Remedy, "curl") {
		t.Errorf("%+v", c.findings)
	}
}

// TestAdviceNamesOwnSSHDUnit: a node that reports no unit, or another one, gets both names.
func TestAdviceNamesOwnSSHDUnit(t *testing.T) {
	n := newField(t).lab.S.Node(statetest.ID(4))
	for unit, want := range map[string]string{"ssh": "systemctl restart ssh", "sshd": "systemctl restart sshd", "": restartSSHD, "etcd": restartSSHD} {
		c := &check{answers: map[cluster.NodeID]rpc.NodeState{n.UUID: {SSHDUnit: unit}}}
		if got := c.adviseOnLogin(n, "")[1].Command; got != want {
			t.Errorf("unit %q: %s", unit, got)
		}
	}
}
