// Package opcode names the operations of which jobs consist, and builds them. Package
// jobs carries them out.
package opcode

import (
	"encoding/json"
	"fmt"
	"strings"
)

// The operations, by Ganeti's names where Ganeti has them.
const (
	NodeSetParams      = "OP_NODE_SET_PARAMS"
	NodeAdd            = "OP_NODE_ADD"   // follows the first contact of an admitted node
	NodeReadd          = "OP_NODE_READD" // prepares a node to join again; Ganeti does that within OP_NODE_ADD
	NodeRemove         = "OP_NODE_REMOVE"
	NodeRename         = "OP_NODE_RENAME"           // Rolekey's own
	NodeRekey          = "OP_NODE_REKEY"            // Rolekey's own: new keys for a candidate that has lost them
	NodeAcceptHostKeys = "OP_NODE_ACCEPT_HOST_KEYS" // Rolekey's own: accepts or rejects changed SSH host keys of a candidate
	TagsSet            = "OP_TAGS_SET"
	TagsDel            = "OP_TAGS_DEL"
	ClusterVerify      = "OP_CLUSTER_VERIFY"
	ClusterSetParams   = "OP_CLUSTER_SET_PARAMS"
	ClusterRename      = "OP_CLUSTER_RENAME"
	ClusterRedistConf  = "OP_CLUSTER_REDIST_CONF"
	ClusterSSHKeys     = "OP_CLUSTER_SSH_KEYS" // Rolekey's own: replaces the candidates' SSH keys where the parameters want others
	ClusterRenewCrypto = "OP_CLUSTER_RENEW_CRYPTO"
	ClusterAdmin       = "OP_CLUSTER_ADMIN"       // Rolekey's own: changes or removes the access of a person
	ClusterAdminApply  = "OP_CLUSTER_ADMIN_APPLY" // Rolekey's own: replaces the list of administrators
	ClusterRenewDue    = "OP_CLUSTER_RENEW_DUE"   // Rolekey's own: renews certificates that are due or were missed
	ClusterLock        = "OP_CLUSTER_LOCK"        // Rolekey's own: locks the data of the candidates, or unlocks it
	ClusterGrants      = "OP_CLUSTER_GRANTS"      // Rolekey's own: waits until the nodes have what the grants say
)

// Op is one operation of a job.
type Op struct {
	Body    json.RawMessage // a JSON object: OP_ID and the operation's fields
	Summary string          // for people, as NODE_REMOVE(node4.example)
}

// New builds an operation with the members of all the given objects. If several objects
// have a member of the same name, the last one counts. Summary explains about.
func New(id, about string, objects ...any) (Op, error) {
	members := map[string]json.RawMessage{}
	for _, o := range append(objects, map[string]string{"OP_ID": id}) {
		text, err := json.Marshal(o)
		if err == nil {
			err = json.Unmarshal(text, &members)
		}
		if err != nil {
			return Op{}, fmt.Errorf("encode %s: %w", id, err)
		}
	}
	body, err := json.Marshal(members)
	if err != nil {
		return Op{}, fmt.Errorf("encode %s: %w", id, err)
	}
	return Op{Body: body, Summary: Summary(id, about)}, nil
}

// Summary names an operation and what it is about; "" stands for the cluster.
func Summary(id, about string) string {
	id = strings.TrimPrefix(id, "OP_")
	if about == "" {
		return id
	}
	return id + "(" + about + ")"
}

// Node is the object that names the node of an operation.
type Node struct {
	Name string `json:"node_name"`
}

// Grants is the object of ClusterGrants.
type Grants struct {
	Revoked bool `json:"revoked,omitempty"` // the change that the nodes must follow has revoked certificates
}

// ID returns the name of the operation that a body describes, or "" if it is none.
func ID(body json.RawMessage) string {
	var head struct {
		ID string `json:"OP_ID"`
	}
	if json.Unmarshal(body, &head) != nil {
		return ""
	}
	return head.ID
}
