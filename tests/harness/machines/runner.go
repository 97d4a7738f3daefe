package machines

import (
	"context"
	"testing"
	"time"

	"rolekey/tests/harness/lab"
)

// Runner runs commands on machines. Each call names its test, so subtests can share a Runner.
type Runner struct {
	Limit time.Duration // of each command
}

// RunCommand returns the result of a command, whatever its exit code. It ends the test if the
// command cannot start or exceeds the limit.
func (r Runner) RunCommand(t testing.TB, m *Machine, command string, input ...string) lab.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), r.Limit)
	defer cancel()
	result, err := m.Run(ctx, command, input...)
	if err != nil {
		t.Fatalf("%s# %s\n%v\n%s%s", m.Name, command, err, result.Stdout, result.Stderr)
	}
	return result
}

// WantExit runs a command that must exit with the code, and returns its standard output.
func (r Runner) WantExit(t testing.TB, code int, m *Machine, command string, input ...string) string {
	t.Helper()
	result := r.RunCommand(t, m, command, input...)
	if result.Code != code {
		t.Fatalf("%s# %s\nexit code %d, want %d\n%s%s", m.Name, command, result.Code, code, result.Stdout, result.Stderr)
	}
	return result.Stdout
}
