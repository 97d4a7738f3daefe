package cli

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/tools/internal/termtest"
)

// showOnTerminal runs gnt-cluster with a terminal as standard error, and returns the lines that stay on it.
func (m *machine) showOnTerminal(args string) (code int, lines []string) {
	m.t.Setenv("TERM", "vt100")
	text := termtest.Capture(m.t, func(tty *os.File) {
		code = m.runAs(func(*app) {}, io.Discard, tty, Cluster, strings.Fields(args)...)
	})
	for _, line := range termtest.Render(text, 200) {
		if line = strings.TrimRight(line, " "); line != "" {
			lines = append(lines, line)
		}
	}
	return code, lines
}

func TestRenewCryptoOnATerminal(t *testing.T) {
	const (
		gossip, ssh = "Renewed the gossip key on 3 of 3 nodes", "Renewed the SSH key (ed25519) on 3 of 3 master candidates"
		info        = " - INFO: "
		spread      = "effective on 3 of 3 nodes"
		offline     = "effective on 2 of 2 nodes; offline and not counted: node3"
	)
	for name, c := range map[string]struct {
		option, spread string
		status         state.JobStatus
		log, want      []string
		code           int
	}{
		"one line for each kind": {spread: spread, log: []string{info + gossip, info + ssh}, want: []string{gossip, ssh}},
		"another master":         {spread: spread, log: []string{info + gossip, info + gossip, info + ssh}, want: []string{gossip, ssh}},
		"an offline node":        {spread: offline, log: []string{info + ssh}, want: []string{ssh, offline}},
		"a warning":              {spread: spread, log: []string{" - WARNING: a hook failed", info + ssh}, want: []string{ssh, "WARNING: a hook failed"}},
		"an older master":        {spread: spread, want: []string{"All requested certificates and keys have been replaced.", spread}},
		"canceled": {
			status: state.JobCanceled, spread: spread, log: []string{info + gossip, info + "Canceled the renewal of SSH keys"},
			code: ExitFailed, want: []string{gossip, "Canceled the renewal of SSH keys", spread, "Job 1 has been canceled"},
		},
		"a dry run": {
			option: " --dry-run", log: []string{info + "Dry run: would replace SSH keys", info + "Dry run: nothing was changed."},
			want: []string{"Would replace SSH keys", "Nothing was changed."},
		},
	} {
		m, u := upgraded(t, 1), succeeds(`[]`)
		if u.Progress = []string{c.spread, "gossip key: retire: 3 of 3 nodes"}; c.spread == "" {
			u.Progress = nil
		}
		if c.status != "" {
			u.Status = c.status
		}
		for _, text := range c.log {
			u.Log = append(u.Log, state.LogLine{Text: text})
		}
		m.ends(u)
		args := "renew-crypto --new-gossip-key --new-ssh-keys" + c.option
		if code, got := m.showOnTerminal(args); code != c.code || !slices.Equal(got, c.want) {
			t.Errorf("%s: exit code %d, %q, want %q", name, code, got, c.want)
		}
		if code, got := m.showOnTerminal("renew-crypto --resume"); len(c.log) > 0 && (code != c.code || !slices.Equal(got, c.want)) {
			t.Errorf("%s, --resume: exit code %d, %q, want %q", name, code, got, c.want)
		}
		if r := m.script(Cluster, strings.Fields(args)...); r.out != "" || c.code == ExitOK && strings.Contains(r.err, "Renewed") {
			t.Errorf("%s, in a pipe: %+v", name, r)
		}
	}
}
