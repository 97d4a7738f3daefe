package jobtable

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestAuthorityChangeNamesPeople: each holder of a certificate finds commands that they can run.
func TestAuthorityChangeNamesPeople(t *testing.T) {
	for name, op := range map[string]string{"renew-crypto": renewCA, "autolock": autolock} {
		t.Run(name, func(t *testing.T) { checkCAAdvice(t, op) })
	}
}

func checkCAAdvice(t *testing.T, op string) {
	w := newWorld(t, 3, 3)
	for _, name := range []string{"alice", "bob"} {
		w.do(state.KindRAPIAdmin, state.RAPIAdminChange{
			Name: name, Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte(name)), NotAfter: w.Now().Add(time.Hour).Truncate(time.Second),
		})
	}
	for _, name := range []string{"alice", "carol"} {
		w.do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, Recipient: "age1" + name, SSH: []cluster.SSHKey{statetest.SSHKey(9, name)}}})
	}
	var log strings.Builder
	for _, l := range w.finish(w.submit(op)).Log[0] {
		log.WriteString(l.Text + "\n")
	}
	for text, want := range map[string]bool{
		"person alice: the remote API has a certificate of the new authority, which workstations":      true,
		"&& ssh root@node1.lab.test cat /var/lib/rolekey/node/ca.pem | openssl x509 >>NAME.pem.new &&": true,
		"person bob: the remote API has a certificate of the new authority, which people without":      true,
		"get /var/lib/rolekey/node/ca.pem of node1.lab.test from an administrator":                     true,
		"carol": false,
	} {
		if strings.Contains(log.String(), text) != want {
			t.Errorf("%q: want %v in:\n%s", text, want, &log)
		}
	}
}
