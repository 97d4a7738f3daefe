package rpc

import (
	"encoding/json"
	"net/netip"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
)

// VersionReply answers MethodVersion.
type VersionReply struct {
	Software string `json:"software"`
	Features int    `json:"features"` // highest feature level that the daemon supports
	Daemon   string `json:"daemon"`

	// HoldsLevel is true while the node has the file hold-feature-level, which keeps the cluster from
	// raising its feature level. Masters of earlier releases ignore this field. To hold those masters
	// back too, the node may report a lower level in Features than it supports.
	HoldsLevel bool `json:"holds_level,omitempty"`

	// Knows is the highest feature level that noded really supports. It is needed because the field
	// Features may be lower while HoldsLevel is true. A value of 0 means that Features is accurate.
	Knows int `json:"knows,omitempty"`

	// NeedsUpgrade is true if noded has received a map or a roster in the format of a newer release.
	NeedsUpgrade bool `json:"needs_upgrade,omitempty"`

	// Instance is the random ID of this noded process. It is sent only to nodes of the cluster.
	Instance cluster.UUID `json:"instance,omitzero"`
}

// HealthReply is the reply to MethodHealth. Anybody may call that method, so the reply contains nothing
// that helps an attacker.
type HealthReply struct {
	OK      bool            `json:"ok"`
	Version cluster.Version `json:"version"`
	Fresh   bool            `json:"fresh"`

	// Hash is the hash of the node's current map. Releases before 0.5.0 do not send it.
	Hash cluster.Digest `json:"hash,omitzero"`

	// Master is true if the node's current map lists this node as the master. It is meaningful only if
	// Hash is set.
	Master bool `json:"master,omitempty"`

	// Time is the node's wall clock, which it uses to decide whether its map's lease has expired. It is
	// zero if the node's release does not report it.
	Time time.Time `json:"time,omitzero"`

	// MasterdLocked is true if masterd on this node is waiting for somebody to unlock its keys. It is
	// sent only to candidates.
	MasterdLocked bool `json:"masterd_locked,omitempty"`
}

// MapDelivery has maps, the oldest first, and the roster documents that they need.
type MapDelivery struct {
	Maps []candmap.Envelope `json:"maps"`
	Docs [][]byte           `json:"docs"`

	// Delta is one more map, encoded as its difference from a map that the receiver has. Releases
	// before 0.3.0 refuse a delivery with this field.
	Delta *MapDelta `json:"delta,omitempty"`

	text func() ([]byte, error)
}

// Shared returns a copy of d that caches its JSON encoding, for sending to many nodes. A delivery for a
// node that has no roster yet can be a megabyte in size.
func (d MapDelivery) Shared() MapDelivery {
	d.text = sync.OnceValues(func() ([]byte, error) { return json.Marshal(d) })
	return d
}

func (d MapDelivery) encode() ([]byte, error) {
	if d.text != nil {
		return d.text()
	}
	return json.Marshal(d)
}

// SSHDProblem is the prefix of problem texts which report that sshd accepts fewer keys than it should.
// Such a problem does not leave revoked access open.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const SSHDProblem = textform.NodeSSHDPrefix

// SSHTrialProblem is the problem text that a node reports while it is still testing whether its sshd
// queries noded for authorized keys.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const SSHTrialProblem = textform.NodeSSHDTrial

// MapAck is a node's acknowledgement of a delivered map or beacon. It reports which map the node holds,
// and whether the node enforces it.
type MapAck struct {
	Node       cluster.NodeID   `json:"node"`
	Version    cluster.Version  `json:"version"`
	Hash       cluster.Digest   `json:"hash"`
	Durable    bool             `json:"durable"`
	Fresh      bool             `json:"fresh"`
	LeaseUntil time.Time        `json:"lease_until"` // when the node's lease on this map expires
	SSHUntil   time.Time        `json:"ssh_until"`   // expiry-time written to authorized_keys; zero if there is none
	Missing    []cluster.Digest `json:"missing"`     // hashes of the roster documents that the node lacks

	// Problems repeats Faults as text, for masters of releases up to 0.3.0.
	Problems []string `json:"problems"`

	// Enforced is true if the map has been applied to the key files, the SSH sessions and masterd. Read
	// it with EnforcesMap, which also considers Faults.
	Enforced bool       `json:"enforced"`
	Faults   fault.List `json:"faults"`

	// Forks is the number of pairs of conflicting signed documents that the node has recorded.
	// TooFewAnswers is true if the node refuses changes of the voters, because it was out of contact
	// and too few nodes have confirmed its map since. Both fields are sent only to candidates.
	Forks         int  `json:"forks,omitempty"`
	TooFewAnswers bool `json:"too_few_answers,omitempty"`

	// SSHCommand is true if sshd queries noded for authorized keys at each login. SSHUntil is then the
	// time at which noded stops authorizing keys.
	SSHCommand bool `json:"ssh_command,omitempty"`

	// Resources describes the node's memory, disk and CPUs. It is sent only to candidates, and not by
	// older releases.
	Resources *Resources `json:"resources,omitempty"`

	// SSHMissing is true if the map lists SSH keys of this candidate and the node
	// has none of them.
	SSHMissing bool `json:"ssh_missing,omitempty"`

	// MasterdLocked is true if masterd on this candidate waits for somebody to unlock its
	// keys. It is sent only to candidates.
	MasterdLocked bool `json:"masterd_locked,omitempty"`

	// Overruled describes a former map of the node that a cluster recovery discarded. The recovery did
	// not know of that map, and continued from an older one. The field is nil if there is no such map,
	// or if the local administrator has since confirmed the current map with "noded trust".
	Overruled *Overruled `json:"overruled,omitempty"`

	// PeopleUntil is when sshd stops accepting people's keys unless the node receives another map or
	// beacon. It is zero if the map lists no people.
	PeopleUntil time.Time `json:"people_until,omitzero"`

	// HoldsLevel is true while the node has the file hold-feature-level, which keeps the cluster from
	// raising its feature level.
	HoldsLevel bool `json:"holds_level,omitempty"`

	// KeysProblem says why the node cannot write root's authorized keys, even if it has nothing
	// to write at present. It is sent only to candidates.
	KeysProblem string `json:"keys_problem,omitempty"`

	// OnlyMasterdLags is true if noded and sshd enforce the map, and only the node's masterd does not
	// yet.
	OnlyMasterdLags bool `json:"only_masterd_lags,omitempty"`

	// Denied lists the people whom the local administrator has locked out of this node. It is sent only
	// to candidates.
	Denied []string `json:"denied,omitempty"`

	// Time is the node's wall clock. Releases before 0.5.0 do not send it.
	Time time.Time `json:"time,omitzero"`

	// Software is the release of noded. It is sent only to candidates, and not by releases before 0.5.0.
	Software string `json:"software,omitempty"`

	// Readiness reports how well the node is prepared for an emergency, such as whether it has an
	// emergency key. It is sent only to candidates.
	Readiness readiness.Node `json:"readiness,omitzero"`

	// Instance identifies this noded process, with the time since it started or joined. If this node is
	// a candidate, Callers lists the noded processes that recently called it, each with the time since
	// its last call. The master uses both to detect cloned machines. They are sent only to candidates.
	Instance Instance   `json:"instance,omitzero"`
	Callers  []Instance `json:"callers,omitempty"`
}

// Resources describe a machine. Memory and disk are in MiB; 0 means unknown.
type Resources struct {
	MemTotal  int `json:"mem_total"`
	MemFree   int `json:"mem_free"` // memory available to programs
	DiskTotal int `json:"disk_total"`
	DiskFree  int `json:"disk_free"`
	CPUs      int `json:"cpus"`
	Sockets   int `json:"sockets"`
	NUMANodes int `json:"numa_nodes"`
}

// MapPull is the reply to MethodMapGet. It holds the maps that the caller needs to catch up from the
// version in its request, and the node's newest beacon.
type MapPull struct {
	Maps   []candmap.Envelope `json:"maps"`
	Beacon *candmap.Envelope  `json:"beacon"`
}

// KeyCreateRequest asks a node to generate the keys that a master candidate needs, and to install
// Certificate if it is set. The request is idempotent.
type KeyCreateRequest struct {
	Incarnation uint64 `json:"incarnation"`
	Certificate []byte `json:"certificate"` // client certificate in DER; empty if not issued yet

	// SSHSetup specifies whether the cluster manages SSH, in which case the node needs an SSH key.
	// Older masters leave it nil; the node then assumes true if the map contains SSH keys.
	SSHSetup *bool `json:"ssh_setup,omitempty"`

	// SSHKey specifies which SSH key the node must have. It is nil below feature level 3, which means a
	// key of the default type that belongs to this node alone.
	SSHKey *SSHKeyOrder `json:"ssh_key,omitempty"`

	// Signing specifies which key the node uses to sign maps. It is nil below feature level 3, which
	// means that the node keeps its existing key.
	Signing *SigningOrder `json:"signing,omitempty"`

	// Lock specifies how to lock the keyring if the node has to create one. It is nil if autolock is
	// off, and the keyring is then not locked.
	Lock *LockOrder `json:"lock,omitempty"`
}

// SigningOrder tells a candidate how to rotate the key with which it signs maps. During a rotation the
// node has two keys: the one that the map lists, and its successor.
type SigningOrder struct {
	// Avoid lists the keys that are being replaced. If the node's newest key is one of them, the node
	// generates a new key and returns that.
	Avoid []candmap.SigningKey `json:"avoid,omitempty"`

	// Keep is the signing key that the master's map lists for the node. If the node's own map lists it
	// too, the node destroys its previous key.
	Keep candmap.SigningKey `json:"keep,omitempty"`
}

// SSHKeyOrder specifies the SSH key that a node must have. An existing key is sufficient if it matches
// SSHKeySpec and is not in Avoid.
type SSHKeyOrder struct {
	cluster.SSHKeySpec
	Storage cluster.SSHKeyStorage `json:"storage"`
	Avoid   []cluster.SSHKey      `json:"avoid,omitempty"` // keys that are being replaced

	// Shared, if set, is the cluster's shared SSH key, which the node must use instead of a key of its
	// own. A node that lacks the private key replies with CandidateKeys.Recipient, and the next request
	// brings the encrypted private key in Sealed.
	Shared *cluster.SSHKey `json:"shared,omitempty"`
	Sealed *SealedKey      `json:"sealed,omitempty"`
}

// SealedKey is a private key encrypted with HPKE (RFC 9180). Only the node that generated the recipient
// key can decrypt it, and only until that node's daemon restarts.
type SealedKey struct {
	// Recipient is the public key that the node sent in CandidateKeys.Recipient.
	Recipient []byte `json:"recipient"`
	Sealed    []byte `json:"sealed"` // encapsulated key and ciphertext
}

// CandidateKeys holds the public keys of a master candidate.
type CandidateKeys struct {
	CSR        []byte             `json:"csr"`        // signing request for the client certificate (PKCS#10, DER)
	Signing    candmap.SigningKey `json:"signing"`    // Ed25519 key that verifies the node's map signatures
	Possession []byte             `json:"possession"` // proof of holding the private signing key (pki.ProvePossession)
	SSH        []cluster.SSHKey   `json:"ssh"`        // root's SSH key; empty with --no-ssh-setup

	// Recipient is set if the node lacks the cluster's shared SSH key. It is the public key to which
	// the master must encrypt the shared key.
	Recipient []byte `json:"recipient,omitempty"`

	// Installed identifies the installed client certificate. It is zero if there is none.
	Installed cluster.Digest `json:"installed"`
	Features  int            `json:"features,omitempty"` // highest feature level that masterd supports; 0 means 1
}

// KeyDestroyReply lists the files that were removed and those that could not be.
type KeyDestroyReply struct {
	Removed  []string `json:"removed"`
	Problems []string `json:"problems"`
}

// Destroyed builds a KeyDestroyReply from the names of the removed files and the errors for the files
// that remain.
func Destroyed(removed []string, remains []error) KeyDestroyReply {
	reply := KeyDestroyReply{Removed: removed}
	for _, err := range remains {
		reply.Problems = append(reply.Problems, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return reply
}

// MaxSSHProbeTime is the longest time that a node spends on one test login to an sshd that responds.
const MaxSSHProbeTime = 30 * time.Second

// SSHProbeRequest asks a candidate to log in to the targets by SSH.
type SSHProbeRequest struct {
	Targets []SSHTarget `json:"targets"`

	// OwnKeysOnly makes the probing node offer only its own SSH keys. By default, the node first offers
	// an unauthorized key, to test that sshd refuses that key.
	//
	// Nodes of older releases reject a request with this field. A node that supports the field says so
	// in NodeState.ProbesOwnSSHD.
	OwnKeysOnly bool `json:"own_keys_only,omitempty"`
}

// SSHTarget is an sshd to log in to.
type SSHTarget struct {
	Node    cluster.NodeID   `json:"node"`
	Name    cluster.Name     `json:"name"`
	Address netip.Addr       `json:"address"`
	Port    uint16           `json:"port"`
	Keys    []cluster.SSHKey `json:"keys"` // the target's expected host keys
}

// SSHProbeReply has one result for each target, in order.
type SSHProbeReply struct {
	Results []SSHProbeResult `json:"results"`
}

// SSHProbeResult is the result of a test login to one node. Error is empty if the login succeeded and a
// command ran.
type SSHProbeResult struct {
	Node  cluster.NodeID `json:"node"`
	Error string         `json:"error"`

	// Stranger is sshd's response to a key that nobody has authorized, which the probe offers first on
	// the same connection. It is empty if no such key was offered. An sshd that requires no key at all
	// is reported as LoginAdmitted.
	Stranger LoginOutcome `json:"stranger,omitempty"`

	// Forbidden is set if the cluster forbids SSH between nodes (ssh_reach=none). It is sshd's response
	// to the probing node's own keys, and should be a refusal. Under this setting, the probing node
	// opens no session.
	Forbidden LoginOutcome `json:"forbidden,omitempty"`

	// Fault is the machine-readable code for Error. Read it with ClassifyError, which also handles
	// older releases.
	Fault fault.Code `json:"fault,omitempty"`
}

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
	BlockProblems []string         `json:"block_problems"` // why sshd would not honour Rolekey's block of authorized_keys
	SSHUntil      time.Time        `json:"ssh_until"`
	SSHSetup      bool             `json:"ssh_setup"`
	SSHCommand    bool             `json:"ssh_command,omitempty"` // whether sshd queries noded for keys at each login

	// StrictPenalties is true if sshd would block a source address because of the deliberately failing
	// logins that "gnt-cluster verify" makes.
	StrictPenalties bool          `json:"strict_penalties,omitempty"`
	MasterAddress   *AddressState `json:"master_address,omitempty"` // nil if no cluster address is configured

	// Refusals counts the refused calls since noded started, by reason.
	Refusals map[string]int64 `json:"refusals"`

	// BlockFaults repeats BlockProblems with machine-readable codes. Read it with ListBlockFaults,
	// which also handles older releases.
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

	// NoGaneti is true if the node knows that Ganeti is not installed.
	NoGaneti      bool     `json:"no_ganeti,omitempty"`
	SSHDUnit      string   `json:"sshd_unit,omitempty"`      // sshd's systemd unit, "ssh" or "sshd"; empty if unknown
	MasterdDamage string   `json:"masterd_damage,omitempty"` // why masterd cannot use raft's files (LocalKeysReply.Damage)
	SSHPorts      []uint16 `json:"ssh_ports,omitempty"`      // sshd's ports, if it does not listen on the port in the roster

	// ProbesOwnSSHD is true if the node supports ProbeRequest.OwnSSHD and SSHProbeRequest.OwnKeysOnly.
	ProbesOwnSSHD bool `json:"probes_own_sshd,omitempty"`

	SSHAccount string `json:"ssh_account,omitempty"` // account to which the cluster's keys give access; empty if unknown

	// SSHOtherAccount is true if SSHAccount is not the account as which noded runs.
	SSHOtherAccount bool `json:"ssh_other_account,omitempty"`

	// SSHNotes describes what is unusual about sshd without being a fault.
	SSHNotes []string `json:"ssh_notes,omitempty"`

	Readiness readiness.Node `json:"readiness,omitzero"`
}

// SSHVerdict predicts, from sshd's configuration, what happens when the candidate Node logs in with the
// keys that the map lists. The reasons for a refusal also appear in NodeState.BlockProblems.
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

// RemedyMark separates the description of a problem from its remedy in an entry of
// NodeState.BlockProblems.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const RemedyMark = textform.NodeRemedyPrefix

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

// AdmitRequest asks to join the cluster. A new node makes two calls. The first contains only Pin, the
// map hash from its join token. The reply lets the node authenticate the server before it sends its own
// data in the second call.
type AdmitRequest struct {
	Pin     cluster.Digest  `json:"pin"`
	Request json.RawMessage `json:"request"` // an AdmitBody; null in the first call
	Proof   []byte          `json:"proof"`   // proof of the join token, made by pki.Prove over the bytes of Request
}

// AdmitBody is what the new node reports about itself.
type AdmitBody struct {
	Record    cluster.UUID     `json:"record"`
	Name      cluster.Name     `json:"name"`
	Addresses []netip.Addr     `json:"addresses"`
	Ports     cluster.Ports    `json:"ports"`
	Server    []byte           `json:"server"`   // signing request for the server certificate (PKCS#10, DER)
	Identity  []byte           `json:"identity"` // signing request for the identity certificate (PKCS#10, DER)
	HostKeys  []cluster.SSHKey `json:"host_keys"`
	Software  string           `json:"software"`
	Features  int              `json:"features"`
}

// AdmitReply is the reply to an AdmitRequest. A joining node makes two such calls, and in the first
// reply only Maps is set.
type AdmitReply struct {
	// Maps is the sequence of maps from the one whose hash is in the join token to the newest one.
	Maps     []candmap.Envelope `json:"maps"`
	Docs     [][]byte           `json:"docs"` // the roster's documents
	Beacon   *candmap.Envelope  `json:"beacon"`
	Node     cluster.NodeID     `json:"node"`
	CA       []byte             `json:"ca"`       // the cluster's CA certificate, in DER
	Server   []byte             `json:"server"`   // the node's server certificate, in DER
	Identity []byte             `json:"identity"` // the node's identity certificate, in DER

	// Gossip is the key that encrypts gossip. It keeps outsiders away, but grants no authority.
	Gossip []byte `json:"gossip"`

	// Replaced describes the machine that this node ran on before. It is set if the node was re-added
	// with none of its old addresses.
	Replaced *remaining.ReplacedMachine `json:"replaced,omitempty"`
}

// CertificateRequest renews a certificate of the caller's own node.
type CertificateRequest struct {
	// Kind is "server" or "identity". If it is empty, nothing is renewed, and the call only tells the
	// master that the node has made its first contact.
	Kind string `json:"kind"`
	CSR  []byte `json:"csr"`
}

// CertificateReply holds the renewed certificate and the gossip keys. Gossip is the key to encrypt
// with. At feature level 3 or higher, GossipKeys lists all keys that the node must accept.
type CertificateReply struct {
	Certificate []byte   `json:"certificate"`
	Gossip      []byte   `json:"gossip"`
	GossipKeys  [][]byte `json:"gossip_keys,omitempty"`
}

// HostKeysReply is the master's reply when a node reports its SSH host keys in a pki.SignedHosts.
// Verdict is "current", "accepted", "pending", "waits", "rejected" or "withdrawn"; rpc/README.rst
// explains these values.
type HostKeysReply struct {
	Verdict string `json:"verdict"`
}

// SignRequest asks a voter to sign a map or a beacon. The voter signs only what it can derive from its
// own raft log. A beacon is sent in Payload, whereas Version and Hash are enough to identify a map.
type SignRequest struct {
	PayloadType string          `json:"payload_type"`
	Version     cluster.Version `json:"version"`
	Hash        cluster.Digest  `json:"hash"`
	// Payload is the beacon to sign. It is empty in a request for a map.
	Payload []byte `json:"payload"`
	Term    uint64 `json:"term"`
}

// SignReply carries the signature.
type SignReply struct {
	Signature candmap.Signature `json:"signature"`

	// Also holds signatures of the map by the voter's other keys, while the voter is rotating its
	// signing key. The map that replaces a key must be signed by both the old and the new key.
	Also []candmap.Signature `json:"also,omitempty"`

	// ClockOnly is true if the voter refuses to sign the beacon, although the beacon's time agrees with
	// the voter's clock. That happens when the voter's local administrator has evicted the map's
	// master.
	ClockOnly bool `json:"clock_only,omitempty"`
}

// Seen is the newest raft position and map version that a daemon has observed from a peer. If the
// peer's own state is older than these values, the peer's disk was restored from an old copy.
type Seen struct {
	Term    uint64          `json:"term"`
	Index   uint64          `json:"index"`
	Version cluster.Version `json:"version"`
}

// SeenReply is the reply to MethodSeen. It holds the newest raft position and map version that the
// replying node has observed from the caller, and the replying node's own raft status.
type SeenReply struct {
	Seen

	// Signed is the map Seen.Version with the caller's signature. It proves that the caller signed that map.
	Signed *candmap.Envelope `json:"signed,omitempty"`

	// Last is the index of the answering node's newest log entry, or zero if not reported.
	Last uint64 `json:"last,omitempty"`

	// Now is the node's current raft term, or zero if not reported.
	Now uint64 `json:"now,omitempty"`

	// Leads says whether the node is raft's leader. It is nil if not reported.
	Leads *bool `json:"leads,omitempty"`

	// Led is true if the node is the leader, or follows one that it believes to be running.
	Led bool `json:"led,omitempty"`

	// Disk explains why the node cannot store raft's log. It is empty if the node reports no such fault.
	Disk string `json:"disk,omitempty"`

	// Evicted lists the candidates that the replying node refuses because its administrator has evicted
	// them.
	Evicted []cluster.NodeID `json:"evicted,omitempty"`

	// Older releases do not send the fields below.

	// Stalled is true if the cluster has stopped making changes although a majority of the voters
	// responds. It is for display only.
	Stalled bool `json:"stalled,omitempty"`

	// Follows is the leader that the node follows, which may be the node itself.
	Follows *Office `json:"follows,omitempty"`

	// Voted is the server and term of the node's last vote in a raft election.
	Voted *Office `json:"voted,omitempty"`

	// Heir is set during a leadership transfer. It holds the voter to which the node is transferring
	// leadership, and the term that is ending.
	Heir *Office `json:"heir,omitempty"`

	// VoteRefusal is a code for the reason why the node refuses to vote in raft elections, for display
	// only. It is empty if the node does not refuse, or does not report a reason.
	VoteRefusal string `json:"vote_refusal,omitempty"`
}

// Office identifies a raft leader, or would-be leader, together with a term.
type Office struct {
	Term   uint64 `json:"term"`
	Leader string `json:"leader"`
}
