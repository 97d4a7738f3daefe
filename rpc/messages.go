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
	Features int    `json:"features"` // highest feature_level the daemon knows
	Daemon   string `json:"daemon"`
	// HoldsLevel is true while the node has the file hold-feature-level. Masters of earlier
	// releases do not read it, so Features may then be lower than what noded knows.
	HoldsLevel bool `json:"holds_level,omitempty"`
	// Knows is the highest feature level that noded knows. If it is 0, Features has that level.
	Knows int `json:"knows,omitempty"`
	// NeedsUpgrade is true if noded has met a map or a roster of a newer release.
	NeedsUpgrade bool `json:"needs_upgrade,omitempty"`
	// Instance is the ID of this start of noded. Only nodes are told.
	Instance cluster.UUID `json:"instance,omitzero"`
}

// HealthReply answers MethodHealth. It has nothing that helps a stranger.
type HealthReply struct {
	OK      bool            `json:"ok"`
	Version cluster.Version `json:"version"`
	Fresh   bool            `json:"fresh"`
	// Hash is that of the map. Releases before 0.5.0 do not report it.
	Hash cluster.Digest `json:"hash,omitzero"`
	// Master is set if that map names this node as the master. It is reported with Hash.
	Master bool `json:"master,omitempty"`
	// Time is the node's clock, by which it decides whether its map is fresh. Zero:
	// its release does not report it.
	Time time.Time `json:"time,omitzero"`
	// MasterdLocked is as in MapAck. Only candidates are told.
	MasterdLocked bool `json:"masterd_locked,omitempty"`
}

// MapDelivery has maps, the oldest first, and the roster documents that they need.
type MapDelivery struct {
	Maps []candmap.Envelope `json:"maps"`
	Docs [][]byte           `json:"docs"`
	// Delta stands for one more map. Releases before 0.3.0 refuse it.
	Delta *MapDelta `json:"delta,omitempty"`

	text func() ([]byte, error)
}

// Shared returns a delivery that is encoded only once for all nodes. For a node
// that has nothing yet it is a megabyte.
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

// SSHDProblem is the prefix of problems that do not weaken the map: sshd lets in
// fewer keys than it should.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const SSHDProblem = textform.NodeSSHDPrefix

// SSHTrialProblem is the problem of a node that is still testing whether its sshd asks noded.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const SSHTrialProblem = textform.NodeSSHDTrial

// MapAck says what the node enforces after it got a map or a beacon.
type MapAck struct {
	Node       cluster.NodeID   `json:"node"`
	Version    cluster.Version  `json:"version"`
	Hash       cluster.Digest   `json:"hash"`
	Durable    bool             `json:"durable"`
	Fresh      bool             `json:"fresh"`
	LeaseUntil time.Time        `json:"lease_until"` // when its trust in this map ends
	SSHUntil   time.Time        `json:"ssh_until"`   // expiry-time written to authorized_keys; zero: none
	Missing    []cluster.Digest `json:"missing"`     // roster documents that it lacks
	// Problems repeats Faults as text, for masters up to 0.3.0.
	Problems []string `json:"problems"`

	// Enforced is true if key files, sessions and masterd follow the map. Read it with EnforcesMap.
	Enforced bool       `json:"enforced"`
	Faults   fault.List `json:"faults"`

	// Forks counts the pieces of evidence of a fork. TooFewAnswers says that the node refuses a change of the
	// voters, because too few nodes have answered it since an absence. Only candidates are told.
	Forks         int  `json:"forks,omitempty"`
	TooFewAnswers bool `json:"too_few_answers,omitempty"`

	// SSHCommand is true if sshd asks noded at each login. SSHUntil is then the
	// time when noded stops letting keys in.
	SSHCommand bool `json:"ssh_command,omitempty"`
	// Resources are sent only to candidates. Nodes of earlier releases report none.
	Resources *Resources `json:"resources,omitempty"`
	// SSHMissing is true if the map lists SSH keys of this candidate and the node
	// has none of them.
	SSHMissing bool `json:"ssh_missing,omitempty"`
	// MasterdLocked is true if masterd on this candidate waits for somebody to unlock its
	// keys. It is sent only to candidates.
	MasterdLocked bool `json:"masterd_locked,omitempty"`
	// Overruled is what the node knew that a recovery did not; nil: nothing.
	Overruled *Overruled `json:"overruled,omitempty"`
	// PeopleUntil is when sshd stops accepting the keys of people if the node hears
	// nothing more. It is zero if the map lists nobody.
	PeopleUntil time.Time `json:"people_until,omitzero"`
	// HoldsLevel is as in VersionReply.
	HoldsLevel bool `json:"holds_level,omitempty"`
	// KeysProblem says why the node cannot write root's authorized keys, even if it has nothing
	// to write at present. It is sent only to candidates.
	KeysProblem string `json:"keys_problem,omitempty"`
	// OnlyMasterdLags says that all of the node enforces the map, also sshd, except for its masterd.
	OnlyMasterdLags bool `json:"only_masterd_lags,omitempty"`
	// Denied names the people whom local root denies. It is sent only to candidates.
	Denied []string `json:"denied,omitempty"`
	// Time is the node's wall clock. Releases before 0.5.0 do not send it.
	Time time.Time `json:"time,omitzero"`
	// Software is the release of noded. It is sent only to candidates, and not by releases before 0.5.0.
	Software string `json:"software,omitempty"`
	// Readiness is sent only to candidates.
	Readiness readiness.Node `json:"readiness,omitzero"`

	// Only candidates are told these. Instance has the age of its start, a caller that of its last call.
	Instance Instance   `json:"instance,omitzero"`
	Callers  []Instance `json:"callers,omitempty"`
}

// Resources describe a machine. Memory and disk are in MiB; 0 means unknown.
type Resources struct {
	MemTotal  int `json:"mem_total"`
	MemFree   int `json:"mem_free"` // available to programs
	DiskTotal int `json:"disk_total"`
	DiskFree  int `json:"disk_free"`
	CPUs      int `json:"cpus"`
	Sockets   int `json:"sockets"`
	NUMANodes int `json:"numa_nodes"`
}

// MapPull answers MethodMapGet with the maps after the version asked for, and what
// proves them.
type MapPull struct {
	Maps   []candmap.Envelope `json:"maps"`
	Beacon *candmap.Envelope  `json:"beacon"`
}

// KeyCreateRequest asks a node to make the keys of a candidate, and to install
// their certificate if there is one. The same request again changes nothing.
type KeyCreateRequest struct {
	Incarnation uint64 `json:"incarnation"`
	Certificate []byte `json:"certificate"` // DER; empty: not issued yet
	// SSHSetup says whether the cluster manages SSH, so that the node needs a key.
	// Nil, from older masters: it does if the map has SSH keys.
	SSHSetup *bool `json:"ssh_setup,omitempty"`
	// SSHKey says which SSH key to make. Nil, before feature level 3: the node's
	// own, of the default kind.
	SSHKey *SSHKeyOrder `json:"ssh_key,omitempty"`
	// Signing says which signing key to use. Nil, before feature level 3: the
	// existing one.
	Signing *SigningOrder `json:"signing,omitempty"`
	// Lock says how a node that has no keyring locks the one that it makes. Nil, if the
	// cluster does not lock its candidates: not at all.
	Lock *LockOrder `json:"lock,omitempty"`
}

// SigningOrder is an order about the signing key of a candidate. While the key is
// replaced, the node has two: the one that the map lists, and the next.
type SigningOrder struct {
	// Avoid are keys that are being replaced. If the newest key of the node is one
	// of them, the node makes another and answers with that.
	Avoid []candmap.SigningKey `json:"avoid,omitempty"`
	// Keep is the key that the map lists. A node that has this map destroys the key
	// before it.
	Keep candmap.SigningKey `json:"keep,omitempty"`
}

// SSHKeyOrder is the SSH key that a node must have. A key of that kind that is not
// to be avoided will do.
type SSHKeyOrder struct {
	cluster.SSHKeySpec
	Storage cluster.SSHKeyStorage `json:"storage"`
	Avoid   []cluster.SSHKey      `json:"avoid,omitempty"` // keys that are being replaced
	// Shared asks for the key of the cluster instead of a key of the node. A node
	// without it answers with a Recipient; the next order brings the key in Sealed.
	Shared *cluster.SSHKey `json:"shared,omitempty"`
	Sealed *SealedKey      `json:"sealed,omitempty"`
}

// SealedKey is a private key that only the node can open that made the recipient
// key (HPKE, RFC 9180), and only until its daemon restarts.
type SealedKey struct {
	// Recipient is the public key that the node sent in CandidateKeys.Recipient.
	Recipient []byte `json:"recipient"`
	Sealed    []byte `json:"sealed"` // encapsulated key and ciphertext
}

// CandidateKeys are the public halves of the keys that a candidate has.
type CandidateKeys struct {
	CSR        []byte             `json:"csr"`        // PKCS#10 of the client key, DER
	Signing    candmap.SigningKey `json:"signing"`    // Ed25519
	Possession []byte             `json:"possession"` // pki.ProvePossession by the signing key
	SSH        []cluster.SSHKey   `json:"ssh"`        // root's key; empty with --no-ssh-setup
	// Recipient is set if the node lacks the shared SSH key. It is the public key to which that key must be
	// sealed.
	Recipient []byte `json:"recipient,omitempty"`
	// Installed identifies the installed client certificate. It is zero if there is none.
	Installed cluster.Digest `json:"installed"`
	Features  int            `json:"features,omitempty"` // highest feature level that the node's masterd knows; 0 means 1
}

// KeyDestroyReply lists the files that were removed and those that could not be.
type KeyDestroyReply struct {
	Removed  []string `json:"removed"`
	Problems []string `json:"problems"`
}

// Destroyed returns the reply for these removed and remaining files.
func Destroyed(removed []string, remains []error) KeyDestroyReply {
	reply := KeyDestroyReply{Removed: removed}
	for _, err := range remains {
		reply.Problems = append(reply.Problems, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return reply
}

// MaxSSHProbeTime is the longest time that a node spends on a login to an sshd that answers.
const MaxSSHProbeTime = 30 * time.Second

// SSHProbeRequest asks a candidate to log in to the targets by SSH.
type SSHProbeRequest struct {
	Targets []SSHTarget `json:"targets"`
	// OwnKeysOnly leaves out all that sshd must refuse. It is only for nodes that report
	// NodeState.ProbesOwnSSHD. Others refuse it.
	OwnKeysOnly bool `json:"own_keys_only,omitempty"`
}

// SSHTarget is an sshd to log in to.
type SSHTarget struct {
	Node    cluster.NodeID   `json:"node"`
	Name    cluster.Name     `json:"name"`
	Address netip.Addr       `json:"address"`
	Port    uint16           `json:"port"`
	Keys    []cluster.SSHKey `json:"keys"` // its host keys
}

// SSHProbeReply has one result for each target, in order.
type SSHProbeReply struct {
	Results []SSHProbeResult `json:"results"`
}

// SSHProbeResult has an empty Error if the login worked and a command ran.
type SSHProbeResult struct {
	Node  cluster.NodeID `json:"node"`
	Error string         `json:"error"`
	// Stranger is what sshd did with a key that nobody has authorized. The same
	// connection offers that key first. Empty: it was not offered. An sshd that
	// demands no key at all counts as admitting it.
	Stranger LoginOutcome `json:"stranger,omitempty"`
	// Forbidden is what sshd did with the node's own keys if the map says ssh_reach=none. Then
	// the node opens no session.
	Forbidden LoginOutcome `json:"forbidden,omitempty"`
	// Fault is the code of Error. Read it with ClassifyError.
	Fault fault.Code `json:"fault,omitempty"`
}

// SecurityKeyLine is a line with a person's security key in the managed block.
type SecurityKeyLine struct {
	Fingerprint string `json:"fingerprint"`
	cluster.KeyOptions
}

// NodeState is what a node reports about itself for verify and for gnt-node info.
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
	Forks         int              `json:"forks"`                     // pieces of fork evidence
	TooFewAnswers bool             `json:"too_few_answers,omitempty"` // as in MapAck
	Overruled     *Overruled       `json:"overruled,omitempty"`
	Server        cluster.Digest   `json:"server"` // pin of the server certificate in use
	Identity      cluster.Digest   `json:"identity"`
	Client        []cluster.Digest `json:"client"` // installed candidate certificates
	ServerEnds    time.Time        `json:"server_ends"`
	IdentityEnds  time.Time        `json:"identity_ends"`
	PrivateKey    bool             `json:"private_key"` // root's key lies on this node
	// PublicKey is the public half of root's key.
	PublicKey  *cluster.SSHKey `json:"public_key"`
	MasterKeys bool            `json:"master_keys"` // masterd holds candidate keys
	// MasterdLocked is true while masterd waits for somebody to unlock the candidate keys.
	MasterdLocked bool `json:"masterd_locked,omitempty"`
	// KeyFiles lists the files of candidate keys that remain on a node that is not a candidate.
	KeyFiles      []string         `json:"key_files,omitempty"`
	Authorized    []cluster.SSHKey `json:"authorized"`     // keys in the managed block
	Foreign       []string         `json:"foreign"`        // fingerprints of former candidates' keys in foreign lines
	BlockProblems []string         `json:"block_problems"` // why sshd would not honour the block
	SSHUntil      time.Time        `json:"ssh_until"`
	SSHSetup      bool             `json:"ssh_setup"`
	SSHCommand    bool             `json:"ssh_command,omitempty"` // sshd asks noded at each login
	// StrictPenalties says that sshd would block an address for the failed logins of verify.
	StrictPenalties bool          `json:"strict_penalties,omitempty"`
	MasterAddress   *AddressState `json:"master_address,omitempty"` // absent: the cluster has none
	// Refusals counts the refused calls since noded started, by reason.
	Refusals map[string]int64 `json:"refusals"`

	BlockFaults fault.List `json:"block_faults,omitempty"` // BlockProblems with codes; read it with ListBlockFaults

	MasterdNeedsUpgrade string `json:"masterd_needs_upgrade,omitempty"` // LocalKeysReply.NeedsUpgrade

	SSHVerdicts []SSHVerdict `json:"ssh_verdicts,omitempty"` // one for each candidate whose key is to open this node; absent: not known

	People      []cluster.SSHKey `json:"people,omitempty"`      // keys of people in the managed block; Authorized has those of nodes
	PeopleUntil time.Time        `json:"people_until,omitzero"` // as in MapAck
	// Denied lists the people whom local root has denied. Their keys are not in People.
	Denied []Denial `json:"denied,omitempty"`

	// SecurityKeys has the options of the security keys in People.
	SecurityKeys []SecurityKeyLine `json:"security_keys,omitempty"`

	RefusedKeys []RefusedKey `json:"refused_keys,omitempty"` // keys of people that sshd's configuration refuses

	HeldKeys []HeldSSHKey `json:"held_keys,omitempty"` // SSH keys whose private halves are on this node
	// HostKeys has the host keys in sshd's configuration. It is absent if they are not known.
	HostKeys []cluster.SSHKey `json:"host_keys,omitempty"`
	// GossipKeys identifies the gossip keys that the node accepts. It sends with the first.
	GossipKeys []cluster.Digest `json:"gossip_keys,omitempty"`
	Roots      []cluster.Digest `json:"roots,omitempty"` // SHA-256 of the certificates of the authorities that it trusts

	// NoGaneti is true if the node knows that Ganeti is not installed.
	NoGaneti      bool     `json:"no_ganeti,omitempty"`
	SSHDUnit      string   `json:"sshd_unit,omitempty"`      // systemd's name for sshd, ssh or sshd; absent: not known
	MasterdDamage string   `json:"masterd_damage,omitempty"` // LocalKeysReply.Damage
	SSHPorts      []uint16 `json:"ssh_ports,omitempty"`      // where sshd listens, if that is not the port in the roster

	// ProbesOwnSSHD says that the node knows ProbeRequest.OwnSSHD and SSHProbeRequest.OwnKeysOnly.
	ProbesOwnSSHD bool `json:"probes_own_sshd,omitempty"`

	SSHAccount string `json:"ssh_account,omitempty"` // the account that the cluster's keys open; absent: not known
	// SSHOtherAccount is true if SSHAccount is not the account as which noded runs.
	SSHOtherAccount bool `json:"ssh_other_account,omitempty"`
	// SSHNotes describes what is unusual about sshd without being a fault.
	SSHNotes []string `json:"ssh_notes,omitempty"`

	Readiness readiness.Node `json:"readiness,omitzero"`
}

// SSHVerdict says what a node's sshd does, according to its configuration, when a
// candidate logs in with the keys that the map lists. BlockProblems has the same
// reasons.
type SSHVerdict struct {
	Node cluster.NodeID `json:"node"`
	// Refused explains why sshd refuses the login, with setting, file and line. It is empty if sshd allows it.
	Refused []string `json:"refused,omitempty"`
	Forced  string   `json:"forced,omitempty"` // the ForceCommand that runs instead of what is asked, with file and line
}

// RefusedKey is a key that sshd refuses although it is authorized.
type RefusedKey struct {
	Key cluster.SSHKey `json:"key"`
	// Why explains the refusal, with setting, file and line.
	Why []string `json:"why"`
}

// RemedyMark stands between one of a node's BlockProblems and its remedy.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const RemedyMark = textform.NodeRemedyPrefix

// HeldSSHKey is an SSH key of root whose private half is on a node, and where it
// is.
type HeldSSHKey struct {
	Key     cluster.SSHKey        `json:"key"`
	Storage cluster.SSHKeyStorage `json:"storage"`
}

// AddressState is the state of the cluster address on one node.
type AddressState struct {
	Address string `json:"address"` // with the length of its network's prefix
	Netdev  string `json:"netdev"`
	Held    bool   `json:"held"`
	Problem string `json:"problem,omitempty"` // for people: why it is not as it should be
}

// AdmitRequest asks for admission to the cluster. The first call of a new node only
// names the map that its join token pins. With the reply the node can
// authenticate the server before it sends anything else.
type AdmitRequest struct {
	Pin     cluster.Digest  `json:"pin"`
	Request json.RawMessage `json:"request"` // an AdmitBody; null in the first call
	Proof   []byte          `json:"proof"`   // pki.Prove over the bytes of Request
}

// AdmitBody is what the new node reports about itself.
type AdmitBody struct {
	Record    cluster.UUID     `json:"record"`
	Name      cluster.Name     `json:"name"`
	Addresses []netip.Addr     `json:"addresses"`
	Ports     cluster.Ports    `json:"ports"`
	Server    []byte           `json:"server"`   // PKCS#10, DER
	Identity  []byte           `json:"identity"` // PKCS#10, DER
	HostKeys  []cluster.SSHKey `json:"host_keys"`
	Software  string           `json:"software"`
	Features  int              `json:"features"`
}

// AdmitReply answers both calls; only Maps is set in the first.
type AdmitReply struct {
	// Maps leads from the map that the join token pins to the newest one.
	Maps     []candmap.Envelope `json:"maps"`
	Docs     [][]byte           `json:"docs"` // the roster
	Beacon   *candmap.Envelope  `json:"beacon"`
	Node     cluster.NodeID     `json:"node"`
	CA       []byte             `json:"ca"`       // DER
	Server   []byte             `json:"server"`   // DER
	Identity []byte             `json:"identity"` // DER
	// Gossip is the key that encrypts gossip. It keeps outsiders away, but grants no authority.
	Gossip []byte `json:"gossip"`
	// Replaced is the node's former machine, if the node was added again without any of its addresses.
	Replaced *remaining.ReplacedMachine `json:"replaced,omitempty"`
}

// CertificateRequest renews a certificate of the caller's own node.
type CertificateRequest struct {
	Kind string `json:"kind"` // "server" or "identity"; "" only reports the node's first contact
	CSR  []byte `json:"csr"`
}

// CertificateReply has the new certificate. Gossip is the key for sending gossip.
// From feature level 3 on, GossipKeys are all keys that the node must understand.
type CertificateReply struct {
	Certificate []byte   `json:"certificate"`
	Gossip      []byte   `json:"gossip"`
	GossipKeys  [][]byte `json:"gossip_keys,omitempty"`
}

// HostKeysReply is the answer to a pki.SignedHosts. It says what happened to these
// host keys: current, accepted, pending, waits, rejected or withdrawn.
type HostKeysReply struct {
	Verdict string `json:"verdict"`
}

// SignRequest asks a voter to sign a map or a beacon. The voter signs only what its
// own log yields. Payload is the text to sign; a map can also be named by version
// and hash alone.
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
	// Also are signatures of a map by the other keys of the voter, while it
	// replaces one. The map that replaces a key needs the signatures of both.
	Also []candmap.Signature `json:"also,omitempty"`
	// ClockOnly is true for a beacon without a signature whose time is right. The
	// voter would sign it if its map did not name a master that root on the voter
	// has evicted.
	ClockOnly bool `json:"clock_only,omitempty"`
}

// Seen is the newest position that a daemon saw from a peer. If the peer's disk was
// restored from an old copy, the peer is behind it.
type Seen struct {
	Term    uint64          `json:"term"`
	Index   uint64          `json:"index"`
	Version cluster.Version `json:"version"`
}

// SeenReply has that position of the caller, and some facts about the answering
// node.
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
	// Evicted lists the candidates that root has evicted on the node.
	Evicted []cluster.NodeID `json:"evicted,omitempty"`

	// Daemons of older releases leave these out.

	// Stalled says that changes have stopped, although a majority of the voters answers. It is for display only.
	Stalled bool `json:"stalled,omitempty"`
	// Follows is the leader that the node follows, which may be the node itself.
	Follows *Office `json:"follows,omitempty"`
	// Voted is the node's last vote.
	Voted *Office `json:"voted,omitempty"`
	// Heir names the voter to which the node is transferring leadership, and the term that ends.
	Heir *Office `json:"heir,omitempty"`

	// VoteRefusal is a code that says why it refuses votes, for display only. Empty: it refuses none, or does not say.
	VoteRefusal string `json:"vote_refusal,omitempty"`
}

// Office is the leadership of a raft server in a term.
type Office struct {
	Term   uint64 `json:"term"`
	Leader string `json:"leader"`
}
