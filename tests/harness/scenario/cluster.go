// Package scenario has the steps that tests on whole machines share. Each works on three machines
// with the package, of which the first is the master.
package scenario

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
)

// FoundCluster creates the cluster by the commands that the package prints.
func FoundCluster(t *testing.T, s *machines.Set) {
	t.Helper()
	master := s.Machines[0]
	master.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key --master-netdev=eth0 --master-ip=192.0.2.9/24")
	for _, m := range s.Machines[1:] {
		m.Must(t, "noded join -", master.Must(t, "rolekey node add "+m.Name+".example.com"))
	}
	if got := AwaitHealth(t, master); got != "node1 master Y\nnode2 master-candidate Y\nnode3 master-candidate Y\n" {
		t.Fatalf("the cluster is\n%s", got)
	}
}

// AwaitHealth waits until no work is pending. Then verify must find nothing wrong, and all three
// nodes must vote. It returns names, roles and votes.
func AwaitHealth(t *testing.T, master *machines.Machine) string {
	t.Helper()
	list := `gnt-node list --no-headers --separator=' ' -o name,role,voter | sed 's/\.example\.com//'`
	master.MustWhenIdle(t, "gnt-cluster verify")
	master.Must(t, "[ $("+list+" | grep -c 'Y$') = 3 ]")
	lines := slices.Sorted(strings.Lines(master.Must(t, list)))
	return strings.Join(lines, "")
}

// OpenSession starts a session by ssh with these arguments, as a unit with this name.
func OpenSession(t *testing.T, from *machines.Machine, name, arguments string) {
	t.Helper()
	from.Must(t, "rm -f /run/"+name+"; systemd-run --quiet --collect --unit="+name+" --setenv=HOME=/root -p WorkingDirectory=/root -p StandardOutput=file:/run/"+name+
		" ssh -o BatchMode=yes -o IdentitiesOnly=yes "+arguments+" 'echo open $XDG_SESSION_ID; exec sleep infinity'")
	// The session has a number only if PAM has registered it with logind.
	from.Await(t, "grep 'open .' /run/"+name)
}

// WantRefusal checks that sshd refuses a login by ssh with these arguments.
func WantRefusal(t *testing.T, from *machines.Machine, arguments string) {
	t.Helper()
	r, err := from.Run(t.Context(), "ssh -o BatchMode=yes -o IdentitiesOnly=yes "+arguments+" true")
	if err != nil || !strings.Contains(r.Stderr, "Permission denied") {
		t.Errorf("%s# ssh %s: %+v, %v; want a refusal", from.Name, arguments, r, err)
	}
}
