package console

import (
	"slices"
	"strings"
	"testing"
)

func TestSentencesWrap(t *testing.T) {
	const text = "WARNING: the node does not answer, and it has the keys of a candidate"
	if got, want := wrapProse(text, 30), "WARNING: the node does not\n   answer, and it has the keys\n   of a candidate"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestCommandsNeverWrap(t *testing.T) {
	for _, command := range []string{
		"gnt-node modify --offline=yes node2", "gnt-cluster admin remove a", "chmod 600 /etc/rolekey/key", "noded trust 0123",
		"sed -i 's/a, the b/c/' file", "{ systemctl restart ssh || systemctl restart sshd; }", "cd /root; rm key",
	} {
		for _, text := range []string{"If it is gone, run: " + command + "; it is then offline", commandIndent + command} {
			for width := range len(text) {
				if got := wrapProse(text, width); !strings.Contains(got, command) || !slices.Equal(strings.Fields(got), strings.Fields(text)) {
					t.Fatalf("width %d breaks the command or changes words:\n%s", width, got)
				}
			}
		}
	}
}
