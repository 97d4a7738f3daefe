package core

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"

	"rolekey/cluster"
	"rolekey/tools/console"
	"rolekey/tools/console/termtest"
)

func TestErrorOnTerminalAndInPipe(t *testing.T) {
	const execution = "Failure: command execution error:\n"
	const prereq = "Failure: prerequisites not met for this operation:\nerror type: wrong_state, error details:\n"
	const silence = "Cannot communicate with the master daemon.\nIs the process running and listening for connections?"
	call := func(cause error) error {
		return fmt.Errorf("ask noded: %w", &url.Error{Op: "Get", URL: "http://noded/", Err: cause})
	}
	refused := call(&net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)})
	late, closed := call(context.DeadlineExceeded), call(io.EOF)
	for _, c := range []struct {
		err            error
		terminal, pipe string
	}{
		{cluster.Errorf(cluster.CodeConflict, "wait 48h0m0s").WithHint("later"), "Error: wait 2d\nhint: later", prereq + "wait 48h0m0s\nhint: later"},
		{&PrereqError{Class: "wrong_state", Text: "no\nhint: forged"}, "Error: no\n  hint: forged", prereq + "no\n  hint: forged"},
		{HooksError("vetoed"), "Error: vetoed", "Failure: vetoed"},
		{console.UsageError("misused"), "Error: misused", "misused"},
		{&console.ExitError{Code: console.ExitDeclined, Text: "Declined"}, "Declined", "Declined"},
		{refused, "Error: ask noded: connection refused", execution + refused.Error()},
		{late, "Error: ask noded: timed out", execution + late.Error()},
		{closed, "Error: ask noded: the connection was closed", execution + closed.Error()},
		// The words of a silent daemon do not make an error one of that kind.
		{cluster.Errorf(cluster.CodeConflict, silence), "Error: " + console.EscapeBlock(silence), prereq + console.EscapeBlock(silence)},
	} {
		var pipe strings.Builder
		PrintError(&pipe, c.err)
		terminal := termtest.Capture(t, func(tty *os.File) { PrintError(tty, c.err) })
		if terminal != c.terminal+"\n" || pipe.String() != c.pipe+"\n" {
			t.Errorf("%v:\nterminal %q, want %q\npipe %q, want %q", c.err, terminal, c.terminal, &pipe, c.pipe)
		}
	}
}
