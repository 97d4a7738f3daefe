package jobs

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
	for name, op := range map[string]string{"renew-crypto": runRenewCA, "autolock": autolock} {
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

// TestClientsAreWarnedWhenOwnCertificateGoes: the warning depends on what the remote API presents.
func TestClientsAreWarnedWhenOwnCertificateGoes(t *testing.T) {
	const (
		renewAPI  = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_rapi_certificate":true}`
		renewBoth = `{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO","new_rapi_certificate":true,"new_cluster_certificate":true}`
	)
	for name, c := range map[string]struct {
		op     string
		hasOwn bool
		want   int
	}{
		"both, own certificate":    {renewBoth, true, 1},
		"the API, own certificate": {renewAPI, true, 1},
		"the CA, own certificate":  {runRenewCA, true, 0},
		"both":                     {renewBoth, false, 1},
		"the API":                  {renewAPI, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3, 3)
			w.do(state.KindRAPIAdmin, state.RAPIAdminChange{
				Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: w.Now().Add(time.Hour).Truncate(time.Second),
			})
			if c.hasOwn {
				w.do(state.KindRAPICert, state.RAPICertChange{Cert: []byte("own"), Key: cluster.NewSecret([]byte("key"))})
			}

			log, got := w.finish(w.submit(c.op)).Log[0], 0
			for _, l := range log {
				got += strings.Count(l.Text, "person bob: the remote API has")
			}
			if got != c.want {
				t.Errorf("got %d warnings, want %d, in %v", got, c.want, log)
			}
		})
	}
}
