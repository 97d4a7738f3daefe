package cli

import (
	"io"
	"os"
	"strings"
	"testing"

	"rolekey/tools/internal/termtest"
)

func TestRevocationsGiveATerminalOneDeadline(t *testing.T) {
	for _, c := range []struct {
		program Program
		args    string
	}{
		{Node, "demote node2"},
		{Node, "modify --offline=yes node2"},
		{Node, "remove node2 --yes-do-it"},
		{Cluster, "admin remove bob"},
		{Cluster, "admin apply TEAM --yes-do-it"},
		{Cluster, "renew-crypto --new-ssh-keys -f"},
	} {
		m := peopleMaster(t)
		m.ends(removeWithNodeDown(t))
		args := strings.Fields(strings.Replace(c.args, "TEAM", m.file("team.toml", formatTable("erin", 6)), 1))
		code := 0
		shown := termtest.Capture(t, func(tty *os.File) { code = m.runAs(func(*app) {}, io.Discard, tty, c.program, args...) })
		if code != ExitPending || strings.Count(shown, "2026-11-22 15:03:12") != 1 || !strings.Contains(shown, "gnt-job info") {
			t.Errorf("%s on a terminal: exit code %d\n%s", c.args, code, shown)
		}
		if r := m.script(c.program, args...); r.code != ExitPending || strings.Count(r.err, "trust expires") != 2 {
			t.Errorf("%s in a pipe: %+v", c.args, r)
		}
	}
}
