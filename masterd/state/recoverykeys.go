package state

import (
	"rolekey/candmap"
	"rolekey/cluster"
)

// LevelRecovery is the feature level from which the recovery keys can be replaced.
const LevelRecovery = 4

// RecoveryChange replaces the recovery keys. Nodes accept the resulting map only with
// signatures of the old keys. So the command must contain them, every replica checks
// them, and a master that publishes the map later finds them in the state.
type RecoveryChange struct {
	Recovery   candmap.Recovery    `json:"recovery"`
	Signatures []candmap.Signature `json:"signatures"`
	// Recipients has the fingerprints of the keys to which the new key is encrypted; none: unknown.
	Recipients []string `json:"recipients,omitempty"`
}

func (c *RecoveryChange) level() int {
	if len(c.Recipients) > 0 {
		return LevelReadiness
	}
	return LevelRecovery
}

func (c *RecoveryChange) apply(d *draft) error {
	d.Recovery = c.Recovery
	d.mapped = true
	return d.setRecoveryRecipients(c.Recipients)
}

// proof returns the signatures if they are sufficient for the map.
func (c *RecoveryChange) proof(before *State, payload []byte) ([]candmap.Signature, *cluster.Error) {
	if payload == nil {
		return nil, conflict("these are the cluster's recovery keys already")
	}
	env := candmap.MapEnvelope(payload, c.Signatures...)
	if len(c.Signatures) > candmap.MaxRecoveryThreshold || env.Signers(before.Recovery.Keys) < int(before.Recovery.Threshold) {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "the recovery keys in force did not sign the map that names the new ones").
			WithHint("if another change came first, run the command again")
	}
	return c.Signatures, nil
}

// OfferRecovery returns the map that a RecoveryChange would make at this moment. The
// current recovery keys must sign it.
func OfferRecovery(s *State, r candmap.Recovery, meta Meta) ([]byte, error) {
	copied := *s
	d := &draft{State: &copied, now: candmap.Stamp(meta.Time)}
	c := &RecoveryChange{Recovery: r}
	if err := s.mayEmit(c); err != nil {
		return nil, err
	}
	if err := c.apply(d); err != nil {
		return nil, err
	}
	if err := d.deriveMap(s); err != nil {
		return nil, asError(err)
	}
	if d.payload == nil {
		return nil, conflict("these are the cluster's recovery keys already")
	}
	return d.payload, nil
}
