package client

import (
	"strings"
	"testing"

	"rolekey/cluster"
)

// TestOnlyPassingFailuresAreAwaited: a wait for a failure that stays would hide what ssh has said.
func TestOnlyPassingFailuresAreAwaited(t *testing.T) {
	for said, want := range map[string]bool{
		"ssh: connect to host node2 port 22: Connection refused":                                             true,
		"root@node2: Permission denied (publickey).":                                                         false,
		"Host key verification failed.":                                                                      false,
		"KnownHostsCommand-HOSTNAME: initgroups(root, 0): Operation not permitted\nKnownHostsCommand failed": false,
	} {
		if err := explainFailure(login{host: "node2", account: root}, sshFailed, said); isTemporary(err) != want {
			t.Errorf("passing is not %t: %v", want, err)
		}
	}
}

func TestRefusedHostKeyNamesAcceptance(t *testing.T) {
	hint := cluster.HintOf(explainFailure(login{}, sshFailed, "Host key verification failed."))
	if want := "gnt-node accept-host-keys"; !strings.Contains(hint, want) {
		t.Errorf("got the hint %q, want one with %q", hint, want)
	}
}
