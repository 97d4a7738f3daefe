package wire

import (
	"time"

	"rolekey/internal/report/finding"
)

// Renew is the body of a request to replace keys and certificates.
type Renew struct {
	ClusterCertificate bool    `json:"new_cluster_certificate,omitempty"`
	NodeCertificates   bool    `json:"new_node_certificates,omitempty"`
	SigningKeys        bool    `json:"new_signing_keys,omitempty"`
	GossipKey          bool    `json:"new_gossip_key,omitempty"`
	SSHKeys            bool    `json:"new_ssh_keys,omitempty"`
	RAPICertificate    bool    `json:"new_rapi_certificate,omitempty"`
	Authorities        bool    `json:"new_service_authorities,omitempty"` // replace the CAs that issue service certificates
	Node               string  `json:"node_name,omitempty"`               // the node to renew; "" means all nodes
	SSHKeyType         *string `json:"ssh_key_type,omitempty"`
	SSHKeyBits         *int    `json:"ssh_key_bits,omitempty"`

	// The following fields apply to the rotation of service CAs, which Authorities requests.
	Step      bool   `json:"step,omitempty"`      // advance the waiting CA rotations to their next phase
	Now       bool   `json:"now,omitempty"`       // replace the CAs without waiting for any service
	Authority string `json:"authority,omitempty"` // name of the CA to rotate; "" means all
}

// Any reports whether anything is to be replaced.
func (r Renew) Any() bool {
	return r.ClusterCertificate || r.NodeCertificates || r.SigningKeys || r.GossipKey || r.SSHKeys || r.RAPICertificate || r.Authorities
}

// RAPICertificate is the body of a request to install a server certificate for the remote API that the
// administrator supplies. Both fields are PEM. Certificate holds the server certificate and its
// issuers, in any order.
type RAPICertificate struct {
	Certificate []byte `json:"certificate"`
	Key         []byte `json:"key"`
}

// RAPICertificateKnown is the answer to a RAPICertificate whose key a former master candidate knows. Any
// other certificate gets the answer null.
type RAPICertificateKnown struct {
	Known finding.List `json:"known"` // the remaining access that the installation adds
}

// Renewals describes the unfinished work of key and certificate renewals. The master completes it when
// the affected nodes become reachable.
type Renewals struct {
	Behind      []RenewBehind `json:"behind"`
	Authorities int           `json:"authorities"` // number of trusted cluster CAs; two during a CA rotation

	// HasOwnCertificate says whether the remote API has a certificate that the administrator has supplied.
	// It is nil if the master's release does not tell.
	HasOwnCertificate *bool `json:"own_rapi_certificate,omitempty"`
}

// RenewBehind describes a node whose certificates or signing key still have to be renewed.
type RenewBehind struct {
	Node         string     `json:"node"`
	Certificates *time.Time `json:"certificates_before"` // certificates issued before this time must be replaced; null if none
	Signing      bool       `json:"signing_key"`         // true if the node's signing key must be replaced
}
