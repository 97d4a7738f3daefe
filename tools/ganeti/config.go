package ganeti

import (
	"net/netip"

	"rolekey/cluster"
)

// Config is the part of Ganeti's config.data that Rolekey uses. It has none of the file's secrets.
type Config struct {
	UUID           string       `json:"uuid"`
	Name           cluster.Name `json:"name"`
	Serial         int64        `json:"serial_no"`
	Master         cluster.Name `json:"master"`
	ModifySSHSetup bool         `json:"modify_ssh_setup"`
	SSHKeyType     string       `json:"ssh_key_type"` // rsa, dsa or ecdsa
	SSHKeyBits     int          `json:"ssh_key_bits"`
	HostKeys       []string     `json:"host_keys"` // the public host keys that all nodes share, as "TYPE BASE64"
	// CandidateCerts maps the UUIDs of candidates to the digests of their client certificates.
	CandidateCerts map[string]string `json:"candidate_certs"`
	Nodes          []Node            `json:"nodes"` // sorted by name
}

// Node is a node of Ganeti.
type Node struct {
	UUID    string       `json:"uuid"`
	Name    cluster.Name `json:"name"`
	Address netip.Addr   `json:"address"`
	// Secondary is the address in the replication network. It is zero if the node has only one address.
	Secondary     netip.Addr `json:"secondary,omitzero"`
	SSHPort       uint16     `json:"ssh_port"` // set on the node, or inherited from its group or the cluster
	Candidate     bool       `json:"candidate"`
	MasterCapable bool       `json:"master_capable"`
	Offline       bool       `json:"offline"`
	Drained       bool       `json:"drained"`
	Serial        int64      `json:"serial_no,omitempty"` // rises with each change of this node's entry; 0 if unknown
}
