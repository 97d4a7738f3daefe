package rpc

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// LocalRecoveryKeys is a path on masterd's unix socket: POST RecoveryKeysRequest ->
// RecoveryKeysReply.
const LocalRecoveryKeys = "/local/v1/recovery-keys"

// RecoveryKeysRequest replaces the recovery keys. It takes two calls. The first returns the payload of
// a map that lists the new keys. The second sends that payload back with the signatures of the old
// recovery keys, and puts the map in force. No private key reaches a daemon.
type RecoveryKeysRequest struct {
	Recovery candmap.Recovery `json:"recovery"`
	Payload  []byte           `json:"payload,omitempty"`

	// Issued is the issue time of the map in Payload, copied from the reply to the first call.
	Issued     time.Time           `json:"issued"`
	Signatures []candmap.Signature `json:"signatures,omitempty"`

	// Recipients holds the fingerprints of the keys to which the new recovery key is encrypted. Set it
	// only if the reply to the first call had WantsRecipients.
	Recipients []string `json:"recipients,omitempty"`
}

// RecoveryKeysReply is the reply to a RecoveryKeysRequest. After the first call it holds the map
// payload to sign. After the second it identifies the new map in force.
type RecoveryKeysReply struct {
	Payload []byte    `json:"payload,omitempty"`
	Issued  time.Time `json:"issued"`

	// Former names the recovery keys that are being replaced, which must sign Payload.
	Former  candmap.Recovery `json:"former"`
	Version cluster.Version  `json:"version"`
	Hash    cluster.Digest   `json:"hash"`

	// Missed lists the nodes that did not answer. They get the new map later.
	Missed []cluster.Name `json:"missed"`

	// WantsRecipients asks the caller to set RecoveryKeysRequest.Recipients in its second call. It is
	// true at feature level 9 or higher.
	WantsRecipients bool `json:"wants_recipients,omitempty"`

	// Revoked holds those of the request's Recipients that are revoked, expired or suspended as logins.
	Revoked []string `json:"revoked,omitempty"`
}
