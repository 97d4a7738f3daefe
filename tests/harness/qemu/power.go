package qemu

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/tests/harness/suite"
)

// limit bounds a boot or a command. It allows for a host that is busy with other tests.
const limit = 15 * time.Minute

// Machine is one Debian system with its own kernel.
type Machine struct {
	options Options
	image   string // the folder of the kernel and the keys
	dir     string // the folder of the disk, the TPM's state and the console's log

	qemu, swtpm *process
	client      *ssh.Client
}

// Start boots a machine and waits until it has started all its services. It is switched off when
// the test ends. If that failed, it shows what the machine logged.
func Start(t testing.TB, o Options) *Machine {
	t.Helper()
	checkHost(t, o)
	m := &Machine{options: o, image: ensureImage(t, o), dir: t.TempDir()}
	if out, err := exec.Command("cp", "--sparse=always", filepath.Join(m.image, "disk"), m.dir).CombinedOutput(); err != nil {
		t.Fatalf("copy the disk: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("journal:\n%s\nconsole:\n%s", m.Journal(), m.readConsole())
		}
		m.PowerOff()
	})
	m.PowerOn(t)
	return m
}

// checkHost skips the test unless it was asked for, and fails it if the host cannot run it.
func checkHost(t testing.TB, o Options) {
	t.Helper()
	suite.Require(t, suite.Systems)
	if os.Geteuid() != 0 {
		t.Fatal("only root can install the machine's system")
	}
	needed := map[string]string{"qemu-system-x86_64": "qemu-system-x86", "mmdebstrap": "mmdebstrap", "mke2fs": "e2fsprogs", "ssh-keygen": "openssh-client"}
	if o.TPM {
		needed["swtpm"] = "swtpm"
	}
	for program, pkg := range needed {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%s is missing; it is in Debian's package %s", program, pkg)
		}
	}
}

// PowerOn boots a machine that is off, and waits until it has started all its services.
func (m *Machine) PowerOn(t testing.TB) {
	t.Helper()
	address := findFreeAddress(t)
	cmd := exec.Command("qemu-system-x86_64", m.listArguments(address)...)
	if m.options.TPM {
		socket := m.startTPM(t)
		defer socket.Close()
		cmd.ExtraFiles = []*os.File{socket}
		cmd.Args = append(cmd.Args, "-chardev", "socket,id=c,fd=3", "-tpmdev", "emulator,id=t,chardev=c", "-device", "tpm-tis,tpmdev=t")
	}
	m.qemu = startProcess(t, m.dir, cmd)
	m.connect(t, address)
	m.Must(t, "systemctl is-system-running --wait || true") // a failed unit is the test's business
	if m.options.SELinux {
		m.Must(t, `setenforce 1 && test "$(getenforce)" = Enforcing`)
	}
	if m.options.AppArmor {
		m.Must(t, "aa-enabled")
	}
}

func (m *Machine) listArguments(address string) []string {
	kernel := "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off panic=-1"
	switch {
	case m.options.SELinux && m.options.Debian == 13:
		kernel += " security=selinux enforcing=0" // systemd-networkd fails otherwise; PowerOn enforces afterwards
	case m.options.SELinux:
		kernel += " security=selinux enforcing=1"
	}
	return []string{
		"-accel", "tcg", "-M", "q35", "-m", "1500", "-display", "none", "-vga", "none", "-no-reboot", "-serial", "file:console.log",
		"-icount", "shift=2", // while it computes, its clock counts instructions, so a busy host causes no time-outs
		"-kernel", filepath.Join(m.image, "kernel"), "-append", kernel,
		"-drive", "file=disk,format=raw,if=none,id=d,cache=unsafe", "-device", "nvme,drive=d,serial=1",
		"-nic", "user,model=virtio-net-pci,restrict=on,hostfwd=tcp:" + address + "-:22",
	}
}

// startTPM starts swtpm, and returns the socket by which qemu controls it.
func (m *Machine) startTPM(t testing.TB) *os.File {
	t.Helper()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(t, err)
	server := os.NewFile(uintptr(pair[0]), "swtpm")
	defer server.Close()
	cmd := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+m.dir, "--ctrl", "type=unixio,clientfd=3")
	cmd.ExtraFiles = []*os.File{server}
	m.swtpm = startProcess(t, m.dir, cmd)
	return os.NewFile(uintptr(pair[1]), "qemu")
}

// PowerOff cuts the power: it kills qemu. The disk and the TPM keep their state.
//
// What the machine's kernel had not yet sent to the disk is lost. Whatever it had sent stays, flushed
// or not: the disk has no volatile cache. So a cut shows a missing fsync, but no reordering by a disk.
func (m *Machine) PowerOff() {
	m.qemu.kill()
	m.swtpm.kill()
	if m.client != nil {
		m.client.Close()
	}
}

// PowerCut cuts the power as PowerOff does, and boots the machine again.
func (m *Machine) PowerCut(t testing.TB) {
	t.Helper()
	m.PowerOff()
	m.PowerOn(t)
}

// Reboot shuts the machine down in order, and boots it again.
func (m *Machine) Reboot(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	r, err := m.Run(ctx, "systemctl reboot") // the connection may end before the answer
	select {
	case <-m.qemu.ended:
	case <-ctx.Done():
		t.Fatalf("the machine does not shut down: %v %s", err, r.Stderr)
	}
	m.PowerCut(t)
}

func (m *Machine) readConsole() string {
	text, err := os.ReadFile(filepath.Join(m.dir, "console.log"))
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}

func findFreeAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	return l.Addr().String()
}

// process is qemu or swtpm.
type process struct {
	cmd   *exec.Cmd
	out   strings.Builder // complete when it has ended
	ended chan struct{}
}

func startProcess(t testing.TB, dir string, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, ended: make(chan struct{})}
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &p.out, &p.out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	go func() {
		defer close(p.ended)
		err := cmd.Wait()
		fmt.Fprintln(&p.out, err)
	}()
	return p
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

func (p *process) kill() {
	if p != nil {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.ended
	}
}
