package install

import (
	"strings"
	"testing"

	"rolekey/noded/sshdtest"
	"rolekey/tests/harness/suite"
)

// TestPurgeCountsNoMachineKey: no person could log in with such a key, so alice's line must stay.
func TestPurgeCountsNoMachineKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "systemctl")
	key, alice := keyText(sshdtest.NewKey(t).PublicKey()), keyText(sshdtest.NewKey(t).PublicKey())
	block := blockBegin + `expiry-time="20970123014400Z" ` + alice + " rolekey:person:alice\n" + blockEnd

	const ganeti = "mkdir /var/lib/ganeti; echo node2.example.com >/var/lib/ganeti/ssconf_node_list\n"
	const own = "ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; cat /root/.ssh/id_ed25519.pub >>/root/.ssh/authorized_keys"
	for name, c := range map[string]struct {
		line, prepare string
		keepsAlice    bool
	}{
		"listed by Ganeti":   {key, ganeti + "echo uuid " + key + " >/var/lib/ganeti/ganeti_pub_keys", true},
		"named after a node": {key + " root@node2", ganeti, true},
		"the machine's own":  {"", own, true},
		"a person's":         {key + " root@laptop", ganeti + own, false},
	} {
		if got := purge(t, block+c.line+"\n", c.prepare); strings.Contains(got, keptBegin) != c.keepsAlice {
			t.Errorf("%s: want alice's line kept: %t", name, c.keepsAlice)
		}
	}
}
