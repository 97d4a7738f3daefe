package verify

import (
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestLinesWithoutVerifyRequired(t *testing.T) {
	f, pin := newField(t), cluster.KeyOptions{VerifyRequired: true}
	token := cluster.SSHKey{Type: ssh.KeyAlgoSKED25519, Blob: ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})}
	f.admit("alice", func(a *state.Admin) { a.SSH, a.Options = []cluster.SSHKey{token}, a.Options.With(token, pin) })
	f.publish()
	good := rpc.SecurityKeyLine{Fingerprint: token.Fingerprint(), KeyOptions: pin}
	f.at(2).SecurityKeys = []rpc.SecurityKeyLine{good}
	f.at(3).SecurityKeys = []rpc.SecurityKeyLine{good, {Fingerprint: token.Fingerprint()}}
	f.rootKeys = map[cluster.NodeID][]rpc.RootKey{
		statetest.ID(2): {{Key: token, File: "/a", Line: 1, Options: []string{"verify-required"}}}, statetest.ID(4): {{Key: token, File: "/b", Line: 2}},
	}
	ok, got := f.run()
	if ok || len(got) != 3 || !strings.Contains(got[0], "instead of 'verify-required' in the 'authorized_keys' file of node 'node3") ||
		!strings.Contains(got[1], "without its PIN") || !strings.HasSuffix(got[1], "write: line 2 of /b on node4.lab.test") {
		t.Errorf("%q", got)
	}
}
