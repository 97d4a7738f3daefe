package opcode

import (
	"encoding/json"
	"maps"
	"slices"
)

// Request has the members of an operation that decide its place in the queue.
type Request struct {
	ID           string `json:"OP_ID"`
	AfterRemoval bool   `json:"after_removal"` // it replaces keys that a former member or candidate knows
	Options

	Node      string `json:"node_name"`
	Candidate *bool  `json:"master_candidate"`
	Capable   *bool  `json:"master_capable"`
	Drained   *bool  `json:"drained"`
	Offline   *bool  `json:"offline"`
	Force     bool   `json:"force"`

	Addresses   []string `json:"addresses"`
	SecondaryIP *string  `json:"secondary_ip"`

	Name string   `json:"name"` // of a person, or of the node whose tags change
	Kind string   `json:"kind"` // of the object whose tags change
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

	On         json.RawMessage       `json:"on"` // the selectors of a person; ClusterLock has a boolean here
	KeyOptions map[string]keyOptions `json:"options"`

	renewalParts

	MayPromote    *bool  `json:"rapi_may_promote"`
	MaySetCapable *bool  `json:"master_capability_rapi_modifiable"`
	Reach         string `json:"ssh_reach"`
}

// renewalParts has the members of ClusterRenewCrypto that say what to replace.
type renewalParts struct {
	NewCA          bool `json:"new_cluster_certificate"`
	NewCerts       bool `json:"new_node_certificates"`
	NewSigning     bool `json:"new_signing_keys"`
	NewGossip      bool `json:"new_gossip_key"`
	NewSSH         bool `json:"new_ssh_keys"`
	NewRAPI        bool `json:"new_rapi_certificate"`
	NewAuthorities bool `json:"new_service_authorities"`
}

// RenewsOnlyNodeCerts reports whether the operation replaces certificates of nodes and nothing else.
// That gives and takes no access, so its order among other changes does not matter.
func (r Request) RenewsOnlyNodeCerts() bool {
	return r.ID == ClusterRenewCrypto && r.renewalParts == renewalParts{NewCerts: true}
}

// Certificate is the part of ClusterAdmin that replaces a certificate or changes its permission.
type Certificate struct {
	Permission string `json:"permission"`
	CSR        string `json:"csr"`
}

// keyOptions has the option of a security key that narrows its use.
type keyOptions struct {
	VerifyRequired bool `json:"verify_required"`
}

// ParseRequest reads an operation. One that cannot be read has no ID, and counts as remote.
func ParseRequest(body json.RawMessage) Request {
	var r Request
	if json.Unmarshal(body, &r) != nil {
		return Request{Options: Options{RAPI: true}}
	}
	return r
}

// IsRevocation reports whether the operation takes access away: from a person, from a node, or from
// the remote API. It reads no state, so the answer is the same before and after the change, and on
// every master.
func (r Request) IsRevocation() bool { return r.Revokes || r.asksToRevoke() }

// asksToRevoke reports whether the operation is a revocation even if the present state loses nothing
// by it: it may repeat one, or follow a waiting job that gives the access.
func (r Request) asksToRevoke() bool {
	switch r.ID {
	case ClusterAdmin:
		return r.Remove || (!r.New && r.narrowsPerson())
	case ClusterAdminApply:
		return r.revokesSubject()
	case ClusterSetParams:
		return is(r.MayPromote, false) || is(r.MaySetCapable, false) || r.EndsReach()
	case TagsDel: // grants and scopes follow the tags of nodes
		return r.NodeRef() != ""
	}
	return r.TakesRole() || (r.EndsScopes() && r.Force && !r.RAPI) // a node that was in a scope needs both
}

// EndsScopes reports whether the operation makes a node master capable, which takes it out of all scopes.
func (r Request) EndsScopes() bool { return r.ID == NodeSetParams && is(r.Capable, true) }

func (r Request) narrowsPerson() bool {
	c := r.Certificate
	return r.SSH != nil || len(r.RemoveSSH) > 0 || len(r.From) > 0 || r.Until != nil || r.Recipient != nil ||
		r.Closing != Closing{} || (c != nil && (c.CSR != "" || c.Permission != "admin")) || r.SetsScope() || r.requiresVerification()
}

// SetsScope reports whether the operation limits a person to some nodes.
func (r Request) SetsScope() bool {
	var selectors []string
	return json.Unmarshal(r.On, &selectors) == nil && len(selectors) > 0
}

func (r Request) requiresVerification() bool {
	return slices.Contains(slices.Collect(maps.Values(r.KeyOptions)), keyOptions{VerifyRequired: true})
}

// EndsReach reports whether the operation takes the SSH access of all nodes away.
func (r Request) EndsReach() bool { return r.ID == ClusterSetParams && r.Reach == "none" }

// TakesRole reports whether the operation demotes, drains or removes a node, or sets it offline.
func (r Request) TakesRole() bool {
	if r.ID == NodeSetParams {
		return is(r.Candidate, false) || is(r.Capable, false) || is(r.Drained, true) || is(r.Offline, true)
	}
	return r.ID == NodeRemove || r.ID == NodeReadd
}

// SetsAddresses reports whether the operation gives a node other addresses.
func (r Request) SetsAddresses() bool {
	return r.ID == NodeSetParams && (len(r.Addresses) > 0 || r.SecondaryIP != nil)
}

// ShutsNodeOut reports whether the operation leaves a node in the cluster, but gives it no more keys.
func (r Request) ShutsNodeOut() bool {
	return (r.ID == NodeSetParams && is(r.Offline, true)) || r.ID == NodeReadd
}

// IsAboutPerson reports whether Name is that of a person whose access changes.
func (r Request) IsAboutPerson() bool { return r.ID == ClusterAdmin }

// NodeRef returns the name or UUID of the node that the operation is about, or "".
func (r Request) NodeRef() string {
	if (r.ID == TagsSet || r.ID == TagsDel) && r.Kind == "node" {
		return r.Name
	}
	return r.Node
}

// MayUndo reports whether the operation could give a node back what a revocation takes from it.
// A rename could: later operations would reach the node by another name.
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
