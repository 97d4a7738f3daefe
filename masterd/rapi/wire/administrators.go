package wire

import (
	"time"

	"rolekey/cluster"
)

// Administrator uses the remote API with a client certificate.
type Administrator struct {
	Name       string             `json:"name"`
	Permission cluster.Permission `json:"permission"`
	Digest     cluster.Digest     `json:"digest"` // SHA-256 of the DER certificate
	NotAfter   time.Time          `json:"not_after"`
	Changed    time.Time          `json:"changed"`
}

// Person is somebody with any access to the cluster. Permission, Digest and NotAfter are
// those of the certificate for the remote API, and null if there is none.
type Person struct {
	Name       string              `json:"name"`
	Permission *cluster.Permission `json:"permission"`
	Digest     *cluster.Digest     `json:"digest"` // SHA-256 of the DER certificate
	NotAfter   *time.Time          `json:"not_after"`
	Changed    time.Time           `json:"changed"`

	SSH       []PersonKey `json:"ssh,omitempty"`       // log in as root
	From      []string    `json:"from,omitempty"`      // networks, addresses, node:NAME and removed-node:NAME; absent: anywhere
	Until     *time.Time  `json:"until,omitempty"`     // all access ends then
	Recipient string      `json:"recipient,omitempty"` // secrets are encrypted to this public key
	Suspended []string    `json:"suspended,omitempty"` // kinds of access that are not in force since a recovery
	// On lists tag:TAG, node:NAME and removed-node:NAME, or none; absent: the SSH keys open all nodes.
	On []string `json:"on,omitempty"`
	// NodeCount is how many nodes the SSH keys open, and ExcludedCount how many more the scope selects.
	NodeCount     *int `json:"node_count,omitempty"`
	ExcludedCount int  `json:"excluded_count,omitempty"`

	Grants []PersonGrant `json:"grants,omitempty"`
}

// PersonKey is an SSH key of a person.
type PersonKey struct {
	cluster.SSHKey
	Fingerprint string `json:"fingerprint"`
	Comment     string `json:"comment,omitempty"` // from the key's file; nobody has checked it
	cluster.KeyOptions
}

// AdministratorSet is the body of a request for an administrator's certificate.
type AdministratorSet struct {
	Permission cluster.Permission `json:"permission"`
	CSR        []byte             `json:"csr"` // PKCS#10, DER
	Days       int                `json:"days"`
}

// AdministratorCert is the certificate of an administrator.
type AdministratorCert struct {
	Administrator
	Certificate []byte `json:"certificate"` // DER
	CA          []byte `json:"ca"`          // DER; verifies RAPI's servers
	// Revoked is set if the former certificate had fetched certificates of grants.
	Revoked *PeopleRevoked `json:"revoked,omitempty"`
}

// AdministratorAccess is the body of a request to change the access of a person. What is
// absent stays as it is.
type AdministratorAccess struct {
	New       bool              `json:"new,omitempty"` // refused if another person has this name
	SSH       *[]cluster.SSHKey `json:"ssh,omitempty"` // instead of the present keys
	AddSSH    []cluster.SSHKey  `json:"add_ssh,omitempty"`
	RemoveSSH []string          `json:"remove_ssh,omitempty"` // fingerprints, or all
	From      *[]string         `json:"from,omitempty"`       // networks, addresses and node:NAME; empty: anywhere
	Until     *time.Time        `json:"until,omitempty"`
	NoEnd     bool              `json:"no_end,omitempty"`    // the access does not end by itself
	Recipient *string           `json:"recipient,omitempty"` // empty: none
	// Comments of SSH keys, by their SHA256 fingerprints. They are kept from feature level 7 on.
	Comments map[string]string `json:"comments,omitempty"`
	// On limits the nodes that the SSH keys open, by tag:TAG and node:NAME; empty: all nodes.
	On *[]string `json:"on,omitempty"`
	// Options replace those of the keys in SSH and AddSSH.
	Options cluster.OptionsByKey `json:"options,omitempty"`
	// Certificate without a request changes only the permission of the present one.
	Certificate *AdministratorSet `json:"certificate,omitempty"`
}

// Empty reports whether the request changes nothing.
func (m *AdministratorAccess) Empty() bool {
	return m.SSH == nil && len(m.AddSSH)+len(m.RemoveSSH) == 0 && m.From == nil &&
		m.Until == nil && !m.NoEnd && m.Recipient == nil && m.Certificate == nil && m.On == nil
}
