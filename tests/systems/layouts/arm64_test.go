package layouts

import (
	"os/exec"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// installARM64 installs the host's package, and has node2 run both daemons for arm64 under qemu-user.
// The emulator writes the code that it executes, which the units forbid.
func installARM64(t *testing.T, m *machines.Machine) {
	if m.Name == "node2" {
		qemu, err := exec.LookPath("qemu-aarch64-static")
		if err != nil {
			suite.ReportMissing(t, "%v; it is in Debian's package qemu-user-static", err)
		}
		copyFile(t, m, qemu, "/opt/qemu")
		copyFile(t, m, filepath.Join(checkout.ARM64Program.MustBuild(t), "rolekey"), "/opt/rolekey")
		for _, daemon := range []string{"noded", "masterd"} {
			m.Write(t, "/etc/systemd/system/rolekey-"+daemon+".service.d/qemu.conf",
				"[Service]\nExecStart=\nExecStart=/opt/qemu -0 "+daemon+" /opt/rolekey\nMemoryDenyWriteExecute=no\n", 0o644)
		}
	}
	installDeb(t, m)
}

// moveMasterToARM64: the other node follows a map that the emulated master signs.
func (s site) moveMasterToARM64() {
	const cluster = "/opt/qemu /opt/rolekey cluster "
	s.addPerson()
	s.want(s.node, 0, "pgrep -af ^/opt/qemu", "noded", "masterd")
	s.want(s.master, 0, "gnt-cluster master-failover --to node2.example.com")
	s.node.AwaitIdle(s.t)
	s.want(s.node, 0, cluster+"admin remove $p", "2 of 2 nodes: key removed, sshd refuses it")
	s.wantRefusal()
	s.node.MustWhenIdle(s.t, cluster+"verify")
}
