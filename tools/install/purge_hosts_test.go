package install

import (
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestPurgeFindsMovedHostLines: the lines of the cluster's nodes leave known_hosts wherever they are,
// and all other lines stay byte for byte.
func TestPurgeFindsMovedHostLines(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "systemctl") // the test mounts over its directories

	const (
		node   = "ebdf2352-27da-4181-9dbe-ae09b129648d"
		hashed = "|1|F1E1KeoE/eEWhi10WpGv4OdiO6Y=|3988QV0VE8wmZL7suNrYQLITLCg= ssh-ed25519 AAAA"
		ours   = hashed + " rolekey:" + node + "\n" + "a.example,192.0.2.1 ssh-ed25519 AAAA rolekey:" + node + "\r\n"
		others = "@revoked " + hashed + " rolekey:" + node + "\n" + hashed + " rolekey:" + clusterID + "\r\n" + hashed
	)
	for _, old := range []string{ours + others, blockBegin + blockEnd + ours + others, blockEnd + ours + blockBegin + others} {
		out := purge(t, "", "echo "+node+" >/var/lib/rolekey/node/host_nodes", "printf %s '"+old+"' >/root/.ssh/known_hosts")
		if !strings.HasSuffix(out, ".age\n"+others) {
			t.Errorf("from\n%s\ngot\n%s\nwant at the end\n%s", old, out, others)
		}
	}
}

// TestPurgeFindsMovedKeyLines: the keys of the cluster's nodes leave authorized_keys wherever they are. A
// line that somebody has edited stays, as does one of an unknown node.
func TestPurgeFindsMovedKeyLines(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "systemctl") // the test mounts over its directories

	const (
		node   = "ebdf2352-27da-4181-9dbe-ae09b129648d"
		line   = `from="192.0.2.1",expiry-time="20971225014400Z" ssh-ed25519 AAAA rolekey:`
		ours   = line + node + "\n"
		others = "restrict," + ours + line + clusterID + "\n"
	)
	for _, old := range []string{ours + others, blockBegin + blockEnd + ours + others} {
		if out := purge(t, old, "echo "+node+" >/var/lib/rolekey/node/host_nodes"); !strings.HasSuffix(out, ".age\n"+others) {
			t.Errorf("from\n%s\ngot\n%s\nwant at the end\n%s", old, out, others)
		}
	}
}
