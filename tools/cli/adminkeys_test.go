package cli

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

func TestAdminCarriesKeyOptions(t *testing.T) {
	token := cluster.SSHKey{Type: ssh.KeyAlgoSKED25519, Blob: ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})}
	plain := token.Type + " " + base64.StdEncoding.EncodeToString(token.Blob)
	add := []string{"admin", "add", "alice", "--ssh-key", "verify-required " + plain}

	m := master(t, 2)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	if r := m.run(Cluster, add...); r.code != ExitFailed || !strings.Contains(r.err, "verify-required and no-touch-required need feature level 7") {
		t.Errorf("at level 4: %+v", r)
	}
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	if r := m.run(Cluster, append(add, "--ssh-key", plain)...); r.code != ExitFailed || !strings.Contains(r.err, "with different options") {
		t.Errorf("twice: %+v", r)
	}
	var sent string
	m.b.OnSubmit = func(id int64, op map[string]any) {
		u := succeeds(`[]`)
		u.ID, sent = id, fmt.Sprint(op["options"])
		m.b.Do(state.KindJobUpdate, u)
	}
	if m.want(Cluster, add...); sent != "map["+token.Fingerprint()+":map[verify_required:true]]" {
		t.Errorf("sent: %s", sent)
	}
	alice := state.Admin{Name: "alice", SSH: []cluster.SSHKey{token}, Options: cluster.OptionsByKey{}.With(token, cluster.KeyOptions{VerifyRequired: true})}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &alice})
	if out := m.want(Cluster, "admin", "show", "alice"); !strings.Contains(out, "openssh.com, verify-required)") {
		t.Error(out)
	}
}
