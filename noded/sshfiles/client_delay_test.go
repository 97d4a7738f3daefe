package sshfiles

import (
	"testing"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

func TestOnlyNewHostsMayWait(t *testing.T) {
	a, b, c := sshkeys.Host{Name: "a"}, sshkeys.Host{Name: "b"}, sshkeys.Host{Name: "c"}
	rekeyed := sshkeys.Host{Name: "c", Keys: []cluster.SSHKey{{Type: "ssh-ed25519"}}}
	for name, next := range map[string][]sshkeys.Host{"joined": {a, b, c}, "same": {a, c}, "removed": {a, b, b}, "new key": {a, b, rekeyed}} {
		if got := onlyAddsHosts([]sshkeys.Host{a, c}, next); got != (name == "joined") {
			t.Errorf("%s: %t", name, got)
		}
	}
}
