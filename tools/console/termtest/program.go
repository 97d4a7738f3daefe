package termtest

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// hangLimit ends a test whose program does not print what the test waits for.
const hangLimit = 2 * time.Minute

// Program is a process whose controlling terminal is a pseudo terminal, at which the test acts as the
// user.
type Program struct {
	t        *testing.T
	cmd      *exec.Cmd
	screen   *os.File
	received string
	awaited  int // length of the part of received that Await has consumed
}

// Start runs cmd in a session of its own, with a pseudo terminal as its standard streams and as
// /dev/tty. The process and its children are killed when the test ends.
func Start(t *testing.T, cmd *exec.Cmd) *Program {
	t.Helper()
	screen, tty := openTerminal(t)
	defer tty.Close()

	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.Env = append(cmd.Environ(), "TERM=vt100")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	check(t, cmd.Start())

	t.Cleanup(func() {
		if cmd.ProcessState == nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			_ = cmd.Wait()
		}
		screen.Close()
	})
	return &Program{t: t, cmd: cmd, screen: screen}
}

// receive reads some output. It fails at the deadline, and when all processes have closed the terminal.
func (p *Program) receive(deadline time.Time) error {
	check(p.t, p.screen.SetReadDeadline(deadline))
	buffer := make([]byte, 4096)
	n, err := p.screen.Read(buffer)
	p.received += string(buffer[:n])
	return err
}

// Await waits until the program prints text, after the text of the previous call.
func (p *Program) Await(text string) {
	p.t.Helper()
	for deadline := time.Now().Add(hangLimit); ; {
		if i := strings.Index(p.received[p.awaited:], text); i >= 0 {
			p.awaited += i + len(text)
			return
		}
		if err := p.receive(deadline); err != nil {
			p.t.Fatalf("got %q and then %v, want %q", p.received[p.awaited:], err, text)
		}
	}
}

// WantSilence fails the test if the program prints anything after the text of the last Await, or ends,
// within the given time.
func (p *Program) WantSilence(period time.Duration) {
	p.t.Helper()
	err := p.receive(time.Now().Add(period))
	if more := p.received[p.awaited:]; more != "" || !errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("got %q (error: %v), want nothing for %s after %q", more, err, period, p.received[:p.awaited])
	}
}

// Enter types line and presses the Enter key.
func (p *Program) Enter(line string) {
	p.t.Helper()
	_, err := p.screen.WriteString(line + "\n")
	check(p.t, err)
}

// RenderScreen returns the lines that the terminal shows at present.
func (p *Program) RenderScreen() []string { return Render(p.received, len(p.received)) }

// WantExit waits for the end of the program, and fails the test unless it has the given exit code.
func (p *Program) WantExit(code int) {
	p.t.Helper()
	var err error
	for deadline := time.Now().Add(hangLimit); err == nil; {
		err = p.receive(deadline)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("the program does not end after %q", p.received)
	}

	_ = p.cmd.Wait() // the exit code is checked below
	if got := p.cmd.ProcessState.ExitCode(); got != code {
		p.t.Fatalf("got the exit code %d after %q, want %d", got, p.received, code)
	}
}
