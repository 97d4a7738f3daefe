package opcode

import (
	"encoding/json"
	"maps"
	"slices"
)

// Request holds the fields of an operation's body that determine its position in the job queue, where
// revocations can run ahead of other jobs.
type Request struct {
	ID           string `json:"OP_ID"`
	AfterRemoval bool   `json:"after_removal"` // the operation replaces keys known to a former node or candidate
	Options

	Node      string `json:"node_name"`
	Candidate *bool  `json:"master_candidate"`
	Capable   *bool  `json:"master_capable"`
	Drained   *bool  `json:"drained"`
	Offline   *bool  `json:"offline"`
	Force     bool   `json:"force"`

	Addresses   []string `json:"addresses"`
	SecondaryIP *string  `json:"secondary_ip"`

	Name string   `json:"name"` // name of the person, or of the node whose tags change
	Kind string   `json:"kind"` // kind of object whose tags change, such as "node"
	Tags []string `json:"tags"`

	New         bool         `json:"new"`
	Remove      bool         `json:"remove"`
	SSH         *[]struct{}  `json:"ssh"`
	RemoveSSH   []string     `json:"remove_ssh"`
	From        []string     `json:"from"`
	Until       *string      `json:"until"`
	Recipient   *string      `json:"recipient"`
	Certificate *Certificate `json:"certificate"`
	Closing
	Subjects []Subject `json:"subjects"`

	On         json.RawMessage       `json:"on"` // node selectors of a person's scope; for ClusterLock, a boolean
	KeyOptions map[string]keyOptions `json:"options"`

	renewalParts

	MayPromote    *bool  `json:"rapi_may_promote"`
	MaySetCapable *bool  `json:"master_capability_rapi_modifiable"`
	Reach         string `json:"ssh_reach"`
}

// renewalParts holds the fields of ClusterRenewCrypto that select which keys and certificates to
// replace.
type renewalParts struct {
	NewCA          bool `json:"new_cluster_certificate"`
	NewCerts       bool `json:"new_node_certificates"`
	NewSigning     bool `json:"new_signing_keys"`
	NewGossip      bool `json:"new_gossip_key"`
	NewSSH         bool `json:"new_ssh_keys"`
	NewRAPI        bool `json:"new_rapi_certificate"`
	NewAuthorities bool `json:"new_service_authorities"`
}

// RenewsOnlyNodeCerts reports whether the operation replaces node certificates and nothing else. Such
// an operation neither grants nor revokes access, so its order relative to other changes does not
// matter.
func (r Request) RenewsOnlyNodeCerts() bool {
	return r.ID == ClusterRenewCrypto && r.renewalParts == renewalParts{NewCerts: true}
}

// Certificate is the part of a ClusterAdmin operation that replaces a person's certificate or changes
// its permission.
type Certificate struct {
	Permission string `json:"permission"`
	CSR        string `json:"csr"`
}

// keyOptions holds the option of a hardware security key that restricts how the key can be used.
type keyOptions struct {
	VerifyRequired bool `json:"verify_required"`
}

// ParseRequest parses an operation's body. If that fails, the result has an empty ID and RAPI set, so
// that the restrictions for remote requests apply.
func ParseRequest(body json.RawMessage) Request {
	var r Request
	if json.Unmarshal(body, &r) != nil {
		return Request{Options: Options{RAPI: true}}
	}
	return r
}

// IsRevocation reports whether the operation revokes access from a person, from a node, or from the
// remote API. It does not depend on the cluster's state, so the answer is the same before and after the
// change, and on every master.
func (r Request) IsRevocation() bool { return r.Revokes || r.asksToRevoke() }

// asksToRevoke reports whether the operation's fields request a revocation. That holds even if the
// current state has no such access to revoke, because the operation may repeat an earlier revocation,
// or come after a waiting job that grants the access.
func (r Request) asksToRevoke() bool {
	switch r.ID {
	case ClusterAdmin:
		return r.Remove || (!r.New && r.narrowsPerson())
	case ClusterAdminApply:
		return r.revokesSubject()
	case ClusterSetParams:
		return is(r.MayPromote, false) || is(r.MaySetCapable, false) || r.EndsReach()
	case TagsDel:
		// Removing a node's tag can revoke access, because grants and scopes select nodes by tag.
		return r.NodeRef() != ""
	}
	// Making a node master capable locks out the administrators who are limited to selected nodes. If
	// the node is marked as having admitted such a person, only a forced, local request can make this
	// change. So only such a request counts as a revocation.
	return r.TakesRole() || (r.EndsScopes() && r.Force && !r.RAPI)
}

// EndsScopes reports whether the operation makes a node master capable. Such a node cannot be part of a
// scope, the set of nodes to which an administrator is limited. So administrators with a scope lose
// access to the node.
func (r Request) EndsScopes() bool { return r.ID == NodeSetParams && is(r.Capable, true) }

func (r Request) narrowsPerson() bool {
	c := r.Certificate
	return r.SSH != nil || len(r.RemoveSSH) > 0 || len(r.From) > 0 || r.Until != nil || r.Recipient != nil ||
		r.Closing != Closing{} || (c != nil && (c.CSR != "" || c.Permission != "admin")) || r.SetsScope() || r.requiresVerification()
}

// SetsScope reports whether the operation gives node selectors for a person's access. The selector
// "all" counts too, although it sets no limit.
func (r Request) SetsScope() bool {
	var selectors []string
	return json.Unmarshal(r.On, &selectors) == nil && len(selectors) > 0
}

func (r Request) requiresVerification() bool {
	return slices.Contains(slices.Collect(maps.Values(r.KeyOptions)), keyOptions{VerifyRequired: true})
}

// EndsReach reports whether the operation sets ssh_reach to "none", which revokes every node's SSH
// access to other nodes.
func (r Request) EndsReach() bool { return r.ID == ClusterSetParams && r.Reach == "none" }

// TakesRole reports whether the operation demotes, drains or removes a node, or sets it offline.
func (r Request) TakesRole() bool {
	if r.ID == NodeSetParams {
		return is(r.Candidate, false) || is(r.Capable, false) || is(r.Drained, true) || is(r.Offline, true)
	}
	return r.ID == NodeRemove || r.ID == NodeReadd
}

// SetsAddresses reports whether the operation sets a node's addresses.
func (r Request) SetsAddresses() bool {
	return r.ID == NodeSetParams && (len(r.Addresses) > 0 || r.SecondaryIP != nil)
}

// ShutsNodeOut reports whether the operation sets a node offline or prepares it to be added again. The
// node then stays in the cluster, but receives no more keys.
func (r Request) ShutsNodeOut() bool {
	return (r.ID == NodeSetParams && is(r.Offline, true)) || r.ID == NodeReadd
}

// IsAboutPerson reports whether the operation changes the access of one person, whose name is in
// r.Name.
func (r Request) IsAboutPerson() bool { return r.ID == ClusterAdmin }

// NodeRef returns the name or UUID of the node that the operation is about, or "".
func (r Request) NodeRef() string {
	if (r.ID == TagsSet || r.ID == TagsDel) && r.Kind == "node" {
		return r.Name
	}
	return r.Node
}

// MayUndo reports whether the operation r could undo the effect of the given revocation on a node. The
// result is always true if r renames a node, because later operations could then refer to the node by
// another name.
func (r Request) MayUndo(revocation Request) bool {
	switch r.ID {
	case NodeRename:
		return true
	case TagsSet:
		return revocation.ID == TagsDel && overlap(r.Tags, revocation.Tags)
	case NodeReadd:
		return revocation.TakesRole()
	case NodeSetParams:
		if r.SetsAddresses() && revocation.SetsAddresses() {
			return true
		}
		online := is(r.Offline, false) || (is(r.Drained, true) && (is(revocation.Offline, true) || revocation.ID == NodeReadd))
		return revocation.TakesRole() && (online || is(r.Candidate, true) || is(r.Capable, true) || is(r.Drained, false))
	}
	return false
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

func is(flag *bool, want bool) bool { return flag != nil && *flag == want }
