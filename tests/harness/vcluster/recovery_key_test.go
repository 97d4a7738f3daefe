package vcluster

import (
	"testing"

	"filippo.io/age"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// replaceRecovery does the same as gnt-cluster recovery-key new on the master.
func (c *Cluster) replaceRecovery(next candmap.Recovery, sign func(payload []byte) []candmap.Signature) error {
	masterd := rpc.NewLocalClient(c.Master().dialMasterd)
	defer masterd.Close()
	req, offer := rpc.RecoveryKeysRequest{Recovery: next}, rpc.RecoveryKeysReply{}
	if err := masterd.Do(c.t.Context(), "POST", rpc.LocalRecoveryKeys, req, &offer); err != nil {
		return err
	}
	req.Payload, req.Issued, req.Signatures = offer.Payload, offer.Issued, sign(offer.Payload)
	return masterd.Do(c.t.Context(), "POST", rpc.LocalRecoveryKeys, req, nil)
}

// TestG3RecoveryKeyIsReplaced: only the old key can sign the change to a new one. The
// signature is not lost if the master dies. Afterwards only the new key can recover the
// cluster.
func TestG3RecoveryKeyIsReplaced(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		st, err := c.State()
		c.must(err)
		newID, err := NewIdentity()
		c.must(err)
		made, err := pki.NewRecovery(st.Cluster.UUID, []string{newID.Recipient().String()})
		c.must(err)
		next := candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(made.Public)}}
		loot := c.Master().Steal()
		for name, sign := range map[string]func(p []byte) []candmap.Signature{
			"nobody": func([]byte) []candmap.Signature { return nil },
			"a voter": func(p []byte) []candmap.Signature {
				sig, err := candmap.SignMap(loot.Signing, p)
				c.must(err)
				return []candmap.Signature{sig}
			},
			"the old key, another map": func(p []byte) []candmap.Signature {
				sig, err := c.signRecovery(append(p[:len(p):len(p)], ' '), id)
				c.must(err)
				return []candmap.Signature{sig}
			},
		} {
			if err := c.replaceRecovery(next, sign); cluster.CodeOf(err) != cluster.CodeBadSignature {
				t.Errorf("signed by %s: %v", name, err)
			}
		}
		c.must(c.replaceRecovery(next, func(p []byte) []candmap.Signature {
			sig, err := c.signRecovery(p, id)
			c.must(err)
			return []candmap.Signature{sig}
		}))
		c.Settle()
		c.Master().Restart()
		c.Settle()
		left, lost := c.lose()
		c.Await(Limit, func() error { _, err := left.PlanRecovery(true); return err })
		if _, err := left.Recover(id); cluster.CodeOf(err) != cluster.CodeBadSignature {
			t.Errorf("the old key still recovers the cluster: %v", err)
		}
		c.recovery = made.Ciphertext
		c.goOn(left, newID)
		c.Heal()
		for _, n := range lost {
			n.Start()
		}
		c.allAgain(3)
	})
}
