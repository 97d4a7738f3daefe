package state

import (
	"rolekey/candmap"
	"rolekey/cluster"
)

// LevelRecovery is the feature level from which the recovery keys can be replaced.
const LevelRecovery = 4

// RecoveryChange replaces the recovery keys. Nodes accept the resulting map only if the old recovery
// keys have signed it. So the command must contain these signatures. Every replica checks and stores
// them, so that a master that publishes the map later finds them in the state.
type RecoveryChange struct {
	Recovery   candmap.Recovery    `json:"recovery"`
	Signatures []candmap.Signature `json:"signatures"`

	// Recipients holds the fingerprints of the public keys to which the new recovery key is encrypted.
	// It is empty if they are unknown.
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
	d.mapMayChange = true
	return d.setRecoveryRecipients(c.Recipients)
}

// proof checks that enough of the old recovery keys have signed the new map, and returns the
// signatures. The parameters before and payload are the state before the command and the new map's
// payload.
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
	if err := s.checkCommandLevel(c); err != nil {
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
