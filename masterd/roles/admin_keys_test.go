package roles_test

import (
	"crypto/rsa"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/sshkeys"
)

func makeRSAKey(t *testing.T, bits int) cluster.SSHKey {
	t.Helper()
	key, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), bits-1, 1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	return sshkeys.KeyOf(key)
}

// changeAlice commits a request about alice, and returns the text of its plan or refusal.
func changeAlice(l *statetest.Lab, r roles.AdminRequest) string {
	r.Name = "alice"
	p, err := roles.PlanAdmin(l.S, r, false, l.Now)
	if err != nil {
		return "refused: " + err.Error()
	}
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: p.Next})
	return fmt.Sprint(p.Results, p.Messages)
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q lacks %q", got, part)
		}
	}
}

func TestOptionsOfSecurityKeys(t *testing.T) {
	l, pin := people(t), cluster.KeyOptions{VerifyRequired: true}
	token := cluster.SSHKey{Type: ssh.KeyAlgoSKED25519, Blob: ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})}
	add := func(k cluster.SSHKey, o cluster.KeyOptions) string {
		return changeAlice(l, roles.AdminRequest{AddSSH: []cluster.SSHKey{k}, Options: cluster.OptionsByKey{}.With(k, o)})
	}
	wantInMap := func(want cluster.KeyOptions) {
		t.Helper()
		if got := l.S.HeadMap().Person("alice").Options.Find(token); got != want {
			t.Errorf("the map has %q, want %q", got, want)
		}
	}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	wantText(t, add(personKey(2), pin), "refused", "only for security keys")
	wantText(t, changeAlice(l, roles.AdminRequest{NoEnd: true, Options: cluster.OptionsByKey{}.With(token, pin)}), "refused", "but not that key")
	wantText(t, add(token, pin), "ssh_key_added", "ssh_key_options "+token.Fingerprint()+" verify-required")
	wantText(t, add(token, pin), "[] []")
	add(personKey(2), cluster.KeyOptions{})
	wantInMap(pin)
	wantText(t, add(token, cluster.KeyOptions{}), token.Fingerprint()+" none", "without its PIN")
	wantInMap(cluster.KeyOptions{})
	add(token, pin)
	wantText(t, changeAlice(l, roles.AdminRequest{RemoveSSH: []string{token.Fingerprint()}}), "ssh_key_removed")
	if options := l.S.Admin("alice").Options; options != nil {
		t.Errorf("left: %v", options)
	}
}

func TestMinRSABits(t *testing.T) {
	l := people(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	add := func(bits int) string {
		return changeAlice(l, roles.AdminRequest{AddSSH: []cluster.SSHKey{makeRSAKey(t, bits)}})
	}
	check := func(bits int) string {
		return fmt.Sprint(roles.CheckParams(l.S, state.ParamsPatch{MinRSABits: &bits}, false))
	}
	wantText(t, add(2048), "refused", "--min-rsa-bits=3072")
	wantText(t, check(0), "want 2048 to 8192")
	l.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{MinRSABits: new(2048)}})
	wantText(t, add(2047), "refused", "want 2048")
	wantText(t, add(2048), "ssh_key_added")
	wantText(t, check(2049), "fewer than 2049 bits: alice")
	wantText(t, check(2048), "<nil>")
}

func TestReachNoneNeedsItsLevelAndWarns(t *testing.T) {
	l, none := people(t), state.ParamsPatch{SSHReach: new(cluster.ReachNone)}
	wantText(t, fmt.Sprint(roles.CheckParams(l.S, none, false)), "needs feature level 7")
	if _, err := state.Propose(l.S, state.KindParamsChange, state.ParamsChange{Params: none}, state.Meta{Time: l.Now}); err == nil {
		t.Error("the log takes it at level 4")
	}
	if got := roles.ListReachWarnings(l.S, l.S.Params.Patch(none), l.Now); got != nil {
		t.Errorf("with alice: %v", got)
	}
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
	wantText(t, fmt.Sprint(roles.ListReachWarnings(l.S, l.S.Params.Patch(none), l.Now)), "No administrator can log in")
}
