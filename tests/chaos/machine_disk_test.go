package chaos

import (
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// The state of each machine is in a small file system of its own, in memory. So it can be filled
// quickly, and becomes read-only while files are open, as ext4 does after an error.
const (
	stateDir  = "/var/lib/rolekey"
	mountDisk = "mount -o loop /run/disk/image " + stateDir
	makeDisk  = "cp -a --sparse=always " + stateDir + " /run/copy && mkdir /run/disk && mount -t tmpfs -o size=40m tmpfs /run/disk && " +
		"truncate -s 32M /run/disk/image && mkfs.ext4 -q -m 0 /run/disk/image && " + mountDisk + " && cp -a --sparse=always /run/copy/. " + stateDir + "/ && sync -f " + stateDir
	failDisk = "mount -o remount,abort " + stateDir
	// Only a new mount makes it writable again. Somebody may still read a file.
	mendDisk = "for i in $(seq 100); do umount " + stateDir + " && " + mountDisk + " && rm -f " + stateDir + "/fill && exit; sleep 0.1; done; exit 1"
)

// The copy holds all that Rolekey writes to a disk, except logs.
const (
	parts    = "var/lib/rolekey root/.ssh etc/ssh etc/rolekey"
	copyDisk = "tar -C / -cSf /run/copy.tar " + parts
	backDisk = "cd / && for d in " + parts + "; do find $d -mindepth 1 -delete; done; tar --numeric-owner -xpf /run/copy.tar && sync -f " + stateDir +
		" && find run/rolekey -mindepth 1 -delete" // what was in memory is lost
)

// Snapshot implements World.
func (m *machines) Snapshot(node int) (restore func()) {
	n := m.name(node)
	if errors.Join(m.Signal(m.ctx, n, lab.All, syscall.SIGSTOP), m.sh(n, copyDisk), m.Signal(m.ctx, n, lab.All, syscall.SIGCONT)) != nil {
		return nil
	}
	return func() { _ = m.offline(n, backDisk) } // Heal sees to what is left
}

// hang freezes the disk of a node: whoever writes waits, also this test, and cannot be killed. A process
// outside of the node thaws it, even if the test is interrupted.
func (m *machines) hang(node int, d time.Duration) error {
	mounts := fmt.Sprintf("--mount=/proc/%d/ns/mnt", m.nodes[node].(machineNode).Init)
	script := fmt.Sprintf("fsfreeze -f %[1]s && { echo; sleep %.1[2]f; fsfreeze -u %[1]s; }", stateDir, d.Seconds())
	c := exec.Command("nsenter", mounts, "sh", "-c", script)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		return err
	}
	_, err = out.Read(make([]byte, 1)) // nothing comes if it cannot freeze the disk
	go func() { _ = c.Wait() }()
	return err
}

// delaySyncs delays the syncs of a node's running masterd. It returns nil if there is none, or no strace.
func (m *machines) delaySyncs(f Fault) (end func()) {
	if _, err := exec.LookPath("strace"); err != nil {
		return nil
	}

	nodes, err := m.Cluster.Nodes(m.ctx)
	if err != nil || nodes[f.Nodes[0]].PIDs.Masterd == 0 {
		return nil
	}
	return kit.Inject(m.t, nodes[f.Nodes[0]].PIDs.Masterd, fmt.Sprintf("fsync,fdatasync:delay_exit=%.0f", f.Size*1e6)).End
}

// mended mounts the disk of a node again if it is still read-only.
func (m *machines) mended(node string) error {
	if m.sh(node, "touch "+stateDir+"/fill && rm "+stateDir+"/fill") == nil {
		return nil
	}
	return m.offline(node, mendDisk)
}

// offline runs a script while all daemons of a node are dead.
func (m *machines) offline(node, script string) error {
	return errors.Join(m.Kill(m.ctx, node, lab.All), m.sh(node, script), m.Start(m.ctx, node))
}
