package machines

import (
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/suite"
)

//go:embed host.sh
var hostScript string

// Set is some machines in one network.
type Set struct {
	Machines []*Machine

	dir string // the working folder of host.sh
}

// Start boots machines with Debian's stable release, as System.Start does.
func Start(t testing.TB, names ...string) *Set {
	t.Helper()
	return Debian13.Start(t, names...)
}

// Start boots machines with these short names. They are switched off when the test ends. If it
// failed, it shows what Rolekey's daemons logged.
func (system System) Start(t testing.TB, names ...string) *Set {
	t.Helper()
	need(t)
	base := system.Base(t)
	dir, err := os.MkdirTemp("", "machines-")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "disks"), 0o755); err != nil {
		t.Fatal(err)
	}
	s := &Set{dir: dir}
	for _, name := range names {
		s.Machines = append(s.Machines, newMachine(t, dir, name))
	}
	host := s.host(t, append([]string{dir, base, strconv.FormatBool(system.onDisk), system.volume}, names...))
	for _, m := range s.Machines {
		m.set, m.host = s, host
		m.started(t)
	}
	return s
}

// need ends the test if this machine cannot run others.
func need(t testing.TB) {
	t.Helper()
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	for program, pkg := range map[string]string{"mmdebstrap": "mmdebstrap", "systemd-nspawn": "systemd-container", "nsenter": "util-linux", "ip": "iproute2"} {
		if _, err := exec.LookPath(program); err != nil {
			suite.ReportMissing(t, "%s is missing; it is in Debian's package %s", program, pkg)
		}
	}
}

const spaces = syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID

// host starts the process that holds all machines, and returns its process id.
func (s *Set) host(t testing.TB, args []string) int {
	t.Helper()
	cmd := exec.Command("bash", append([]string{"-c", hostScript, "host"}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: spaces, Setsid: true}
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait()
		for _, m := range s.Machines {
			m.news.Close() // nobody waits for it any more
		}
	}()
	t.Cleanup(func() {
		if t.Failed() {
			s.show(t)
		}
		stdin.Close()
		<-ended
		if t.Failed() {
			t.Logf("the machines' consoles:\n%s", out.String())
		}
	})
	return cmd.Process.Pid
}

// show logs what Rolekey's daemons said.
func (s *Set) show(t testing.TB) {
	t.Helper()
	for _, m := range s.Machines {
		if m.leader != 0 {
			t.Logf("journal of %s:\n%s", m.Name, m.Journal())
		}
	}
}
