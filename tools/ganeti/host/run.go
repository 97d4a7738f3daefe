package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"rolekey/internal/safetext"
	"rolekey/tools/ganeti"
)

// Timeouts and output size limits for running programs and for calls to other machines.
const (
	shortCall  = 2 * time.Minute
	longCall   = 10 * time.Minute // timeout for calls that may wait for jobs
	killDelay  = 10 * time.Second // grace period between SIGTERM and SIGKILL
	maxOutput  = 16 << 20
	maxMessage = 600
)

const hostKeyRefused = "Host key verification failed"

// newCommand returns a command that gets SIGTERM when ctx ends.
func newCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = os.Environ()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = killDelay
	return cmd
}

// boundedBuffer is an io.Writer that keeps the first maxOutput bytes and discards the rest.
type boundedBuffer struct {
	text     []byte
	overflow bool
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	room := min(len(p), maxOutput-len(b.text))
	b.text = append(b.text, p[:room]...)
	b.overflow = b.overflow || room < len(p)
	return len(p), nil
}

// captureOutput runs a command. An exit code other than 0 is not an error.
func captureOutput(ctx context.Context, cmd *exec.Cmd, input []byte) (ganeti.Result, error) {
	var stdout, stderr boundedBuffer
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr

	err := cmd.Run()
	name := filepath.Base(cmd.Path)
	switch {
	case err != nil && ctx.Err() != nil:
		return ganeti.Result{}, fmt.Errorf("run %s: %w", name, context.Cause(ctx))
	case cmd.ProcessState == nil || !cmd.ProcessState.Exited():
		return ganeti.Result{}, fmt.Errorf("run %s: %w", name, err)
	case stdout.overflow || stderr.overflow:
		return ganeti.Result{}, fmt.Errorf("run %s: it printed more than %d MiB", name, maxOutput>>20)
	}

	return ganeti.Result{Stdout: string(stdout.text), Stderr: string(stderr.text), Code: cmd.ProcessState.ExitCode()}, nil
}

// runProgram runs a program with the timeout shortCall, and treats a non-zero exit code as an error.
func runProgram(ctx context.Context, program string, args ...string) (ganeti.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, shortCall)
	defer cancel()
	r, err := captureOutput(ctx, newCommand(ctx, program, args...), nil)
	if err == nil && r.Code != 0 {
		err = errors.New(filepath.Base(program) + ": " + describeFailure(r))
	}
	return r, err
}

// describeFailure returns the end of a failed program's standard error as a single line that is safe to
// print.
func describeFailure(r ganeti.Result) string {
	if strings.Contains(r.Stderr, hostKeyRefused) {
		// Replace ssh's message, which advises deleting the known host key. All Ganeti nodes share that
		// key.
		return hostKeyRefused + ": another machine answers, or the node's host key is not the known one"
	}
	text := strings.Join(strings.Fields(r.Stderr[max(0, len(r.Stderr)-maxMessage):]), " ")
	return cmp.Or(safetext.Line(text), fmt.Sprintf("exit code %d", r.Code))
}

func (l *Local) runSystemctl(ctx context.Context, args ...string) (ganeti.Result, error) {
	return runProgram(ctx, l.layout.In("/bin/systemctl"), args...)
}
