package packages

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
)

//testsum:long these tests start real daemons
//testsum:noquick

// TestPackage: three machines get the package and become a cluster, which then lives through
// upgrades, a reboot, and the removal of the package, and ends. The parts build on each other.
func TestPackage(t *testing.T) {
	t.Parallel()
	machines.OnSupported(t, testPackage)
}

func testPackage(t *testing.T, system machines.System) {
	deb := machines.Deb(t)
	set := system.Start(t, "node1", "node2", "node3")
	for _, part := range []struct {
		name string
		run  func(*testing.T, *machines.Set)
	}{
		{"install", func(t *testing.T, s *machines.Set) { install(t, s, deb) }},
		{"found", scenario.FoundCluster},
		{"units", units},
		{"upgrade", upgradeNodes},
		{"reboot", reboot},
		{"remove", func(t *testing.T, s *machines.Set) { remove(t, s, deb) }},
		{"leave", leave},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, set) }) {
			return
		}
	}
}

// install: on a clean system, the package starts both daemons. systemctl tells how to go on.
func install(t *testing.T, s *machines.Set, deb string) {
	for _, m := range s.Machines {
		if said := m.Install(t, deb); !strings.Contains(said, "rolekey cluster init") || !strings.Contains(said, "noded join") {
			t.Errorf("the package does not say how to begin:\n%s", said)
		}
	}
	m := s.Machines[0]
	got := m.Must(t, `systemctl is-active rolekey-noded rolekey-masterd
		systemctl is-enabled rolekey-noded rolekey-masterd rolekey-verify.timer
		systemctl --failed --no-legend
		stat -c '%n %a %U %G' /etc/rolekey /etc/rolekey/* /run/rolekey /var/lib/rolekey /var/lib/rolekey/{node,map,ssh,grants,masterd} /var/log/rolekey
		ps -o user= -p $(systemctl show -P MainPID rolekey-masterd)`)
	if want := `active
active
enabled
enabled
enabled
/etc/rolekey 755 root root
/etc/rolekey/masterd.toml 644 root root
/etc/rolekey/noded.toml 644 root root
/run/rolekey 1775 root rolekey
/var/lib/rolekey 755 root root
/var/lib/rolekey/node 750 root rolekey
/var/lib/rolekey/map 755 root root
/var/lib/rolekey/ssh 700 root root
/var/lib/rolekey/grants 711 root root
/var/lib/rolekey/masterd 700 rolekey rolekey
/var/log/rolekey 755 root root
rolekey
`; got != want {
		t.Errorf("the package installs\n%s\nwant\n%s", got, want)
	}
	if status := m.Must(t, "systemctl status rolekey-noded"); !strings.Contains(status, "cluster init") {
		t.Errorf("systemctl status does not say how to go on:\n%s", status)
	}
}

// master returns the master, and the other machines.
func master(t *testing.T, s *machines.Set) (*machines.Machine, []*machines.Machine) {
	t.Helper()
	name, _, _ := strings.Cut(s.Machines[0].Await(t, "gnt-cluster getmaster"), ".")
	for i, m := range s.Machines {
		if m.Name == strings.TrimSpace(name) {
			return m, slices.Delete(slices.Clone(s.Machines), i, i+1)
		}
	}
	t.Fatalf("the master is %q", name)
	return nil, nil
}

// daemons identifies the running daemons.
func daemons(t *testing.T, m *machines.Machine) string {
	t.Helper()
	return m.Must(t, "systemctl show -P InvocationID rolekey-noded rolekey-masterd")
}

// reboot: a node comes back by itself, in its role.
func reboot(t *testing.T, s *machines.Set) {
	first, others := master(t, s)
	before := scenario.AwaitHealth(t, first)
	others[0].Reboot(t)
	if after := scenario.AwaitHealth(t, first); after != before {
		t.Errorf("the reboot of %s changed\n%sinto\n%s", others[0].Name, before, after)
	}
	if got := others[0].Must(t, "noded status"); !strings.Contains(got, fmt.Sprintf("role:     %s", "master-candidate")) {
		t.Errorf("after its reboot, %s says\n%s", others[0].Name, got)
	}
}
