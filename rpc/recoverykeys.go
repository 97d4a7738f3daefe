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
	Recovery candmap.Recovery `json:"recovery"`
	Payload  []byte           `json:"payload,omitempty"`
	// Issued is the time of Payload, copied from the first reply.
	Issued     time.Time           `json:"issued"`
	Signatures []candmap.Signature `json:"signatures,omitempty"`
	// Recipients has the fingerprints of the keys that open the new key, if the first reply wants them.
	Recipients []string `json:"recipients,omitempty"`
}

// RecoveryKeysReply is the payload to sign, or the map that is in force.
type RecoveryKeysReply struct {
	Payload []byte    `json:"payload,omitempty"`
	Issued  time.Time `json:"issued"`
	// Former names the recovery keys that are being replaced, which must sign Payload.
	Former  candmap.Recovery `json:"former"`
	Version cluster.Version  `json:"version"`
	Hash    cluster.Digest   `json:"hash"`
	// Missed lists the nodes that did not answer. They get the new map later.
	Missed []cluster.Name `json:"missed"`

	// WantsRecipients asks for Recipients in the second request. It is set from feature level 9 on.
	WantsRecipients bool `json:"wants_recipients,omitempty"`
}
