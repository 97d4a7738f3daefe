package keyinput

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/term"

	"rolekey/internal/input/recipients"
	"rolekey/tools/internal/cli/core"
)

// DecryptWithGPG has gpg decrypt a small OpenPGP message with one of the user's keys. The
// caller clears the result.
func DecryptWithGPG(ctx context.Context, message []byte) ([]byte, error) {
	var out bytes.Buffer
	var problem core.LimitedBuffer
	cmd := exec.CommandContext(ctx, "gpg", "--quiet", "--max-output", strconv.Itoa(recipients.MaxIdentity), "--decrypt")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(message), &out, &problem, core.ProcessWait
	if tty := findTerminal(); tty != "" && os.Getenv("GPG_TTY") == "" {
		cmd.Env = append(os.Environ(), "GPG_TTY="+tty) // gpg has only pipes, and could not ask for a passphrase
	}
	err := cmd.Run()
	if err == nil {
		return out.Bytes(), nil
	}
	clear(out.Bytes())
	if said := strings.TrimSpace(problem.Kept.String()); said != "" {
		return nil, errors.New(said)
	}
	return nil, fmt.Errorf("gpg: %w", err)
}

// findTerminal returns the path of the user's terminal, or "".
func findTerminal() string {
	for fd := range 3 {
		if path, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)); err == nil && term.IsTerminal(fd) {
			return path
		}
	}
	return ""
}
