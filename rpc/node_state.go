package rpc

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
)

// SecurityKeyLine describes an authorized_keys line that Rolekey wrote for a person's hardware security
// key.
type SecurityKeyLine struct {
	Fingerprint string `json:"fingerprint"`
	cluster.KeyOptions
}

// NodeState is what a node reports about itself for "gnt-cluster verify" and "gnt-node info".
type NodeState struct {
	Node     cluster.NodeID  `json:"node"`
	Name     cluster.Name    `json:"name,omitempty"`
	Software string          `json:"software"`
	Time     time.Time       `json:"time"`
	Version  cluster.Version `json:"version"`
	Hash     cluster.Digest  `json:"hash"`

	// Roster is the hash of the roster in force.
	Roster        cluster.Digest   `json:"roster"`
	LeaseSeconds  uint32           `json:"lease_seconds"`
	LeaseUntil    time.Time        `json:"lease_until"`
	Policy        cluster.Policy   `json:"policy,omitempty"`
	Fresh         bool             `json:"fresh"`
	Forks         int              `json:"forks"`                     // number of recorded pairs of conflicting signed documents
	TooFewAnswers bool             `json:"too_few_answers,omitempty"` // see MapAck.TooFewAnswers
	Overruled     *Overruled       `json:"overruled,omitempty"`
	Server        cluster.Digest   `json:"server"` // hash of the public key of the server certificate in use
	Identity      cluster.Digest   `json:"identity"`
	Client        []cluster.Digest `json:"client"` // digests of the installed candidate certificates
	ServerEnds    time.Time        `json:"server_ends"`
	IdentityEnds  time.Time        `json:"identity_ends"`
	PrivateKey    bool             `json:"private_key"` // whether the node has root's private SSH key for the cluster

	// PublicKey is the public key of root's SSH key for the cluster.
	PublicKey  *cluster.SSHKey `json:"public_key"`
	MasterKeys bool            `json:"master_keys"` // whether masterd holds a master candidate's keys

	// MasterdLocked is true while masterd waits for somebody to unlock the candidate keys.
	MasterdLocked bool `json:"masterd_locked,omitempty"`

	// KeyFiles lists the files of candidate keys that remain on a node that is not a candidate.
	KeyFiles []string `json:"key_files,omitempty"`

	Authorized    []cluster.SSHKey `json:"authorized"`     // nodes' keys in Rolekey's block of authorized_keys
	Foreign       []string         `json:"foreign"`        // fingerprints of current or former cluster keys in lines that Rolekey did not write
	BlockProblems []string         `json:"block_problems"` // BlockFaults as text, for clients of the remote API
	SSHUntil      time.Time        `json:"ssh_until"`
	SSHSetup      bool             `json:"ssh_setup"`
	SSHCommand    bool             `json:"ssh_command,omitempty"` // whether sshd queries noded for keys at each login

	// StrictPenalties is true if sshd would block a source address because of the deliberately failing
	// logins that "gnt-cluster verify" makes.
	StrictPenalties bool          `json:"strict_penalties,omitempty"`
	MasterAddress   *AddressState `json:"master_address,omitempty"` // nil if no cluster address is configured

	// Refusals counts the refused calls since noded started, by reason.
	Refusals map[string]int64 `json:"refusals"`

	// BlockFaults says why sshd would not honour Rolekey's block of authorized_keys. Read it with
	// ListBlockFaults.
	BlockFaults fault.List `json:"block_faults,omitempty"`

	// MasterdNeedsUpgrade describes data from a newer release that masterd has found. It is copied from
	// LocalKeysReply.NeedsUpgrade.
	MasterdNeedsUpgrade string `json:"masterd_needs_upgrade,omitempty"`

	// SSHVerdicts reports, for each candidate that should have SSH access to this node, whether sshd's
	// configuration allows the login. It is absent if that is unknown.
	SSHVerdicts []SSHVerdict `json:"ssh_verdicts,omitempty"`

	// People lists the people's keys in Rolekey's block of authorized_keys. The nodes' keys are in
	// Authorized.
	People []cluster.SSHKey `json:"people,omitempty"`

	// PeopleUntil is when sshd stops accepting people's keys unless the node receives another map or
	// beacon.
	PeopleUntil time.Time `json:"people_until,omitzero"`

	// Denied lists the people whom the local administrator has locked out of this node. Their keys are
	// not in People.
	Denied []Denial `json:"denied,omitempty"`

	// SecurityKeys holds the authorized_keys options of the hardware security keys in People.
	SecurityKeys []SecurityKeyLine `json:"security_keys,omitempty"`

	RefusedKeys []RefusedKey `json:"refused_keys,omitempty"` // keys of people that sshd's configuration refuses

	HeldKeys []HeldSSHKey `json:"held_keys,omitempty"` // SSH keys for which this node has the private key

	// HostKeys has the host keys in sshd's configuration. It is absent if they are not known.
	HostKeys []cluster.SSHKey `json:"host_keys,omitempty"`

	// GossipKeys identifies the gossip keys that the node accepts. It sends with the first.
	GossipKeys []cluster.Digest `json:"gossip_keys,omitempty"`
	Roots      []cluster.Digest `json:"roots,omitempty"` // SHA-256 hashes of the CA certificates that the node trusts

	// GanetiMaster is the node that Ganeti on this machine takes for its master. It is empty if the
	// machine is no node of Ganeti.
	GanetiMaster cluster.Name `json:"ganeti_master,omitempty"`

	// NoGaneti is true if the node knows that Ganeti is not installed.
	NoGaneti      bool     `json:"no_ganeti,omitempty"`
	SSHDUnit      string   `json:"sshd_unit,omitempty"`      // sshd's systemd unit, "ssh" or "sshd"; empty if unknown
	MasterdDamage string   `json:"masterd_damage,omitempty"` // why masterd cannot use raft's files (LocalKeysReply.Damage)
	SSHPorts      []uint16 `json:"ssh_ports,omitempty"`      // sshd's ports, if it does not listen on the port in the roster

	// SSHDStopped is true if the node is certain that its sshd does not listen on the network. It is
	// absent if the node cannot tell.
	SSHDStopped bool `json:"sshd_stopped,omitempty"`

	// ProbesOwnSSHD is always true. No daemon reads it, but the remote API and "gnt-node info --json"
	// keep their members.
	ProbesOwnSSHD bool `json:"probes_own_sshd,omitempty"`

	SSHAccount string `json:"ssh_account,omitempty"` // account to which the cluster's keys give access; empty if unknown

	// SSHOtherAccount is true if SSHAccount is not the account as which noded runs.
	SSHOtherAccount bool `json:"ssh_other_account,omitempty"`

	// SSHNotes describes what is unusual about sshd without being a fault.
	SSHNotes []string `json:"ssh_notes,omitempty"`

	Readiness readiness.Node `json:"readiness,omitzero"`
}

// SSHVerdict predicts, from sshd's configuration, what happens when the candidate Node logs in with the
// keys that the map lists. The reasons for a refusal also appear in NodeState.BlockFaults.
type SSHVerdict struct {
	Node cluster.NodeID `json:"node"`
	// Refused explains why sshd refuses the login, with setting, file and line. It is empty if sshd allows it.
	Refused []string `json:"refused,omitempty"`
	Forced  string   `json:"forced,omitempty"` // the ForceCommand that replaces the requested command, with file and line
}

// RefusedKey is a key that sshd refuses although it is authorized.
type RefusedKey struct {
	Key cluster.SSHKey `json:"key"`
	// Why explains the refusal, with setting, file and line.
	Why []string `json:"why"`
}

// HeldSSHKey is one of root's SSH keys for which a node has the private key. Storage tells where the
// private key is kept.
type HeldSSHKey struct {
	Key     cluster.SSHKey        `json:"key"`
	Storage cluster.SSHKeyStorage `json:"storage"`
}

// AddressState reports whether one node holds the cluster address, the IP address that moves with the
// master role.
type AddressState struct {
	Address string `json:"address"` // IP address with prefix length, such as 192.0.2.9/24
	Netdev  string `json:"netdev"`
	Held    bool   `json:"held"`
	Problem string `json:"problem,omitempty"` // human-readable reason why the address is in the wrong state
}
