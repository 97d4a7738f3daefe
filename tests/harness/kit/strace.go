package kit

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// attachLimit bounds how long strace may take to attach.
const attachLimit = time.Minute

// T is the part of *testing.T that Inject needs.
type T interface {
	Helper()
	TempDir() string
	Cleanup(func())
	Fatal(...any)
	Skip(...any)
	Skipf(string, ...any)
}

// Injection is strace(1) on a running daemon, whose system calls it disturbs.
type Injection struct {
	cmd  *exec.Cmd
	log  string
	done chan error
}

// Inject attaches strace to a daemon. what is the value of strace's option inject. The test
// is skipped where strace is missing or not permitted.
func Inject(t T, pid int, what string) *Injection {
	t.Helper()
	path, err := exec.LookPath("strace")
	if err != nil {
		t.Skip("strace is not installed; to run it: sudo make test-tools test-all")
	}
	calls, _, _ := strings.Cut(what, ":")
	i := &Injection{log: filepath.Join(t.TempDir(), "strace"), done: make(chan error, 1)}
	i.cmd = exec.Command(path, "-f", "-o", i.log, "-e", "trace="+calls, "-e", "inject="+what, "-p", fmt.Sprint(pid))
	stderr, err := i.cmd.StderrPipe()
	if err == nil {
		err = i.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	attached := make(chan string, 1)
	go func() {
		lines := bufio.NewScanner(stderr)
		for lines.Scan() {
			select {
			case attached <- lines.Text():
			default:
			}
		}
		i.done <- i.cmd.Wait()
	}()
	t.Cleanup(i.End)
	select {
	case line := <-attached:
		if !strings.Contains(line, "attached") {
			i.End()
			t.Skipf("strace is not permitted here: %s", line)
		}
	case err := <-i.done:
		i.done <- err
		t.Skipf("strace is not permitted here: %v", err)
	case <-time.After(attachLimit):
		t.Fatal("strace does not attach")
	}
	return i
}

// End detaches strace; the daemon lives on if it still lives. Now and then
// strace 6.1 does not notice that a daemon with many threads has been killed.
func (i *Injection) End() {
	_ = i.cmd.Process.Signal(syscall.SIGINT) // it may have ended with the daemon
	select {
	case err := <-i.done:
		i.done <- err
	case <-time.After(5 * time.Second):
		_ = i.cmd.Process.Kill()
		i.done <- <-i.done
	}
}

// Hits is how often the injection took effect; call it after End.
func (i *Injection) Hits(t T) int {
	t.Helper()
	b, err := os.ReadFile(i.log)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Count(string(b), "(INJECTED)")
}
