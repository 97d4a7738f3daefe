package machines

import (
	"context"
	"fmt"
	"testing"

	"rolekey/tests/harness/pendingtest"
	"rolekey/tests/harness/waittest"
)

// AwaitIdle waits until no daemon on the machines of m's set has pending work. From then on, verify
// on a healthy cluster is clean. Machines on which noded is stopped are not asked.
func (m *Machine) AwaitIdle(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	readStatus := func(m *Machine) (string, error) {
		r, err := m.Run(ctx, "if systemctl is-active --quiet rolekey-noded; then "+pendingtest.Command+"; else echo {}; fi")
		if err == nil && r.Code != 0 {
			err = fmt.Errorf("%s# %s: exit code %d: %s", m.Name, pendingtest.Command, r.Code, r.Stderr)
		}
		return r.Stdout, err
	}
	if _, err := (waittest.Wait{Limit: limit}).Poll(ctx, func() error { return pendingtest.CheckIdle(m.set.Machines, readStatus) }); err != nil {
		t.Fatalf("wait until no daemon has pending work: %v", err)
	}
}

// MustWhenIdle runs a command once, when no daemon has pending work. It must succeed.
func (m *Machine) MustWhenIdle(t testing.TB, command string) string {
	t.Helper()
	m.AwaitIdle(t)
	return m.Must(t, command)
}
