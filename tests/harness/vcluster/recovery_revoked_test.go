package vcluster

import (
	"net/http"
	"slices"
	"testing"

	"filippo.io/age"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestRecoveryKeyForRevokedLogin: the master installs a recovery key that is encrypted to the logins of
// alice and bob, and names bob's, which is revoked.
func TestRecoveryKeyForRevokedLogin(t *testing.T) {
	recoverable(t, 1, Options{Pool: 1}, func(t *testing.T, c *Cluster, id age.Identity) {
		var req rpc.RecoveryKeysRequest
		for _, name := range []string{"alice", "bob"} {
			_, key, err := sshkeys.Generate(cluster.DefaultSSHKey, name)
			c.must(err)
			c.decide(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, SSH: []cluster.SSHKey{key}}})
			req.Recipients = append(req.Recipients, key.Fingerprint())
		}
		c.Fire(&Person{Name: "bob"})

		st, err := c.State()
		c.must(err)
		reader, err := NewIdentity()
		c.must(err)
		made, err := pki.NewRecovery(st.Cluster.UUID, []string{reader.Recipient().String()})
		c.must(err)
		req.Recovery = candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(made.Public)}}

		masterd := rpc.NewLocalClient(c.Master().DialMasterd)
		defer masterd.Close()
		var reply rpc.RecoveryKeysReply
		c.must(masterd.Do(t.Context(), http.MethodPost, rpc.LocalRecoveryKeys, req, &reply))
		signature, err := c.signRecovery(reply.Payload, id)
		c.must(err)

		req.Payload, req.Issued, req.Signatures = reply.Payload, reply.Issued, []candmap.Signature{signature}
		c.must(masterd.Do(t.Context(), http.MethodPost, rpc.LocalRecoveryKeys, req, &reply))
		if want := req.Recipients[1:]; !slices.Equal(reply.Revoked, want) {
			t.Errorf("the revoked recipients are %q, want %q", reply.Revoked, want)
		}
	})
}
