package machines

import "testing"

//testsum:alone these tests boot machines
//testsum:noquick

// TestMachines: each machine has its own identity. They reach each other by name, and come back
// after a reboot with what was written.
func TestMachines(t *testing.T) {
	OnSupported(t, testMachines)
}

func testMachines(t *testing.T, system System) {
	s := system.Start(t, "node1", "node2")
	one, two := s.Machines[0], s.Machines[1]
	one.Must(t, "grep -x VERSION_CODENAME="+system.Suite+" /etc/os-release")
	for _, file := range []string{"/etc/machine-id", "/etc/ssh/ssh_host_ed25519_key.pub", "/proc/sys/kernel/hostname"} {
		if a, b := one.Must(t, "cat "+file), two.Must(t, "cat "+file); a == b || a == "" {
			t.Errorf("both machines have %q in %s", a, file)
		}
	}
	if got := one.Must(t, "systemctl is-system-running; systemctl is-active ssh"); got != "running\nactive\n" {
		t.Errorf("systemd says %q", got)
	}
	one.Must(t, "ping -c 1 node2.example.com")
	one.Write(t, "/root/a/note", "it's here\n", 0o640)
	one.Must(t, "for i in {1..20}; do systemctl daemon-reload; done") // each is reported to the host
	boot := one.Must(t, "cat /proc/sys/kernel/random/boot_id")
	one.Reboot(t)
	if got := one.Must(t, "stat -c %a /root/a/note; cat /root/a/note"); got != "640\nit's here\n" {
		t.Errorf("after the reboot: %q", got)
	}
	if one.Must(t, "cat /proc/sys/kernel/random/boot_id") == boot {
		t.Error("it did not reboot")
	}
	one.Must(t, "ssh-keyscan -t ed25519 node2 | grep ed25519")
}
