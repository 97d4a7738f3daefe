package rpc

import (
	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
)

// SSHJudgeRequest asks a node whether the current configuration of its sshd would refuse certain keys.
// The keys need not be authorized yet.
type SSHJudgeRequest struct {
	KeyType *cluster.SSHKeySpec `json:"key_type,omitempty"` // a type and size for the keys of all candidates
	People  []candmap.Person    `json:"people,omitempty"`
}

// SSHJudgeReply is the answer to an SSHJudgeRequest. A node that cannot tell answers with an error.
type SSHJudgeReply struct {
	KeyType fault.List   `json:"key_type,omitempty"` // the settings that refuse the request's key type or size
	Refused []RefusedKey `json:"refused,omitempty"`  // the refused keys of the request's people
}
