// Package opcode defines the names of the operations that jobs consist of, and builds and inspects
// their JSON form. The job engine, masterd/engine, runs them.
package opcode

import (
	"encoding/json"
	"fmt"
	"strings"
)

// The names of the operations. An operation that also exists in Ganeti has Ganeti's name.
const (
	NodeSetParams      = "OP_NODE_SET_PARAMS"
	NodeAdd            = "OP_NODE_ADD"   // runs after a new node has first contacted the master
	NodeReadd          = "OP_NODE_READD" // prepares a node to join again; Ganeti does that within OP_NODE_ADD
	NodeRemove         = "OP_NODE_REMOVE"
	NodeRename         = "OP_NODE_RENAME"           // not in Ganeti; renames a node
	NodeRekey          = "OP_NODE_REKEY"            // not in Ganeti; gives new keys to a candidate that has lost its keys
	NodeAcceptHostKeys = "OP_NODE_ACCEPT_HOST_KEYS" // not in Ganeti; accepts or rejects a candidate's changed SSH host keys
	TagsSet            = "OP_TAGS_SET"
	TagsDel            = "OP_TAGS_DEL"
	ClusterVerify      = "OP_CLUSTER_VERIFY"
	ClusterSetParams   = "OP_CLUSTER_SET_PARAMS"
	ClusterRename      = "OP_CLUSTER_RENAME"
	ClusterRedistConf  = "OP_CLUSTER_REDIST_CONF"
	ClusterSSHKeys     = "OP_CLUSTER_SSH_KEYS" // not in Ganeti; replaces candidates' SSH keys that do not match the settings
	ClusterRenewCrypto = "OP_CLUSTER_RENEW_CRYPTO"
	ClusterAdmin       = "OP_CLUSTER_ADMIN"       // not in Ganeti; changes or removes an administrator's access
	ClusterAdminApply  = "OP_CLUSTER_ADMIN_APPLY" // not in Ganeti; replaces the list of administrators
	ClusterRenewDue    = "OP_CLUSTER_RENEW_DUE"   // not in Ganeti; renews certificates whose renewal is due or was missed
	ClusterLock        = "OP_CLUSTER_LOCK"        // not in Ganeti; turns autolock of the candidates' data on or off
	ClusterGrants      = "OP_CLUSTER_GRANTS"      // not in Ganeti; waits until the nodes have applied the grants
)

// Op is one operation of a job.
type Op struct {
	Body    json.RawMessage // a JSON object: OP_ID and the operation's fields
	Summary string          // human-readable summary, such as NODE_REMOVE(node4.example)
}

// New builds an operation named id, whose body merges the JSON fields of all the given objects. If
// several objects have a field of the same name, the last one wins. The argument about is the subject
// of the operation, as for [Summary].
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

// Summary returns a human-readable label for an operation and its subject, such as
// NODE_REMOVE(node4.example). The argument about is the subject, and is empty for an operation on the
// whole cluster.
func Summary(id, about string) string {
	id = strings.TrimPrefix(id, "OP_")
	if about == "" {
		return id
	}
	return id + "(" + about + ")"
}

// Grants holds the parameters of a ClusterGrants operation.
type Grants struct {
	Revoked bool `json:"revoked,omitempty"` // true if the change that the job waits for has revoked certificates
}

// ID returns the OP_ID field of an operation's body, or "" if the body has no such field or cannot be
// parsed.
func ID(body json.RawMessage) string {
	var head struct {
		ID string `json:"OP_ID"`
	}
	if json.Unmarshal(body, &head) != nil {
		return ""
	}
	return head.ID
}
