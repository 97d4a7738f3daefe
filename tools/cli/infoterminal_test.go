package cli

import (
	"strings"
	"testing"

	"rolekey/masterd/state"
)

// TestInfoOnATerminal: a terminal gets words, and a pipe Ganeti's forms.
func TestInfoOnATerminal(t *testing.T) {
	m, u := upgraded(t, 1), succeeds(`[]`)
	u.Log = []state.LogLine{{Text: " - INFO: one line"}, {Text: " - WARNING: a hook failed"}}
	m.ends(u)
	m.want(Cluster, "renew-crypto", "--new-gossip-key")
	jobWords := []string{"action: cluster renew-crypto\n", "status: success\n", " one line\n", "findings:\n", "WARNING: a hook failed\n"}
	jobForms := []string{"OP_CLUSTER_RENEW_CRYPTO", "Unreachable: []", "- INFO: one line", "Findings: |"}
	for _, c := range []struct {
		p              Program
		args           string
		terminal, pipe []string
	}{
		{
			Cluster, "info",
			[]string{"ssh key type: ed25519\n", "Voters: node1.lab.test\n", "locked master candidates: none\n"},
			[]string{"ssh_key_type: ed25519\n", "ssh_key_bits", "Voters:\n  - node1.lab.test\n", "[]"},
		},
		{Job, "info 1", jobWords, jobForms},
		{Cluster, "renew-crypto --status", jobWords, jobForms},
	} {
		terminal, pipe := m.runOnTerminal(c.p, strings.Fields(c.args)...), m.want(c.p, strings.Fields(c.args)...)
		for _, text := range c.terminal {
			if !strings.Contains(terminal, text) {
				t.Errorf("%s: the terminal lacks %q:\n%s", c.args, text, terminal)
			}
		}
		for _, text := range c.pipe {
			if !strings.Contains(pipe, text) || strings.Contains(terminal, text) {
				t.Errorf("%s: %q belongs in the pipe alone:\n%s\nterminal:\n%s", c.args, text, pipe, terminal)
			}
		}
	}
}
