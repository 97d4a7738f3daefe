package rpc

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// LocalRecoveryKeys is a path on masterd's unix socket: POST RecoveryKeysRequest ->
// RecoveryKeysReply.
const LocalRecoveryKeys = "/local/v1/recovery-keys"

// RecoveryKeysRequest replaces the recovery keys. The first call returns the
// payload of a map that names the new keys. The second has that payload with the
// signatures of the former keys, and puts the map in force. No private key reaches
// a daemon.
type RecoveryKeysRequest struct {
	Recovery   candmap.Recovery    `json:"recovery"`
	Payload    []byte              `json:"payload,omitempty"`
	Issued     time.Time           `json:"issued"` // of that payload, as the first reply tells
	Signatures []candmap.Signature `json:"signatures,omitempty"`
	// Recipients has the fingerprints of the keys that open the new key, if the first reply wants them.
	Recipients []string `json:"recipients,omitempty"`
}

// RecoveryKeysReply is the payload to sign, or the map that is in force.
type RecoveryKeysReply struct {
	Payload []byte           `json:"payload,omitempty"`
	Issued  time.Time        `json:"issued"`
	Former  candmap.Recovery `json:"former"` // who must sign
	Version cluster.Version  `json:"version"`
	Hash    cluster.Digest   `json:"hash"`
	Missed  []cluster.Name   `json:"missed"` // nodes that did not answer: they follow

	WantsRecipients bool `json:"wants_recipients,omitempty"` // from feature level 9 on
}
