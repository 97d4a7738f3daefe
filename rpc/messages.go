package rpc

import (
	"encoding/json"
	"net/netip"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/remaining"
)

// VersionReply answers MethodVersion.
type VersionReply struct {
	Software string `json:"software"`
	Features int    `json:"features"` // highest feature level that the daemon supports
	Daemon   string `json:"daemon"`

	// HoldsLevel is true while the node has the file hold-feature-level, which keeps the cluster from
	// raising its feature level.
	HoldsLevel bool `json:"holds_level,omitempty"`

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

	// Hash is the hash of the node's current map.
	Hash cluster.Digest `json:"hash,omitzero"`

	// Master is true if the node's current map lists this node as the master. It is meaningful only if
	// Hash is set.
	Master bool `json:"master,omitempty"`

	// Time is the node's wall clock, which it uses to decide whether its map's lease has expired.
	Time time.Time `json:"time,omitzero"`

	// MasterdLocked is true if masterd on this node is waiting for somebody to unlock its keys. It is
	// sent only to candidates.
	MasterdLocked bool `json:"masterd_locked,omitempty"`
}

// MapDelivery has maps, the oldest first, and the roster documents that they need.
type MapDelivery struct {
	Maps []candmap.Envelope `json:"maps"`
	Docs [][]byte           `json:"docs"`

	// Delta is one more map, encoded as its difference from a map that the receiver has.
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

	// Resources describes the node's memory, disk and CPUs. It is sent only to candidates.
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

	// Time is the node's wall clock.
	Time time.Time `json:"time,omitzero"`

	// Software is the release of noded. It is sent only to candidates.
	Software string `json:"software,omitempty"`

	// Readiness reports how well the node is prepared for an emergency, such as whether it has an
	// emergency key. It is sent only to candidates.
	Readiness readiness.Node `json:"readiness,omitzero"`

	// Audit reports what keeps the node from recording events. It is sent only to candidates.
	Audit AuditHealth `json:"audit,omitzero"`

	// AccessRevision increases when the node's AccessReport may have changed: after a change of sshd's
	// configuration or of the keys that Rolekey did not write, and after an SSH login that the map does not
	// allow. Other logins increase it with the next map. It restarts with each Instance. It is zero if the
	// node cannot tell. It is sent only to candidates.
	AccessRevision uint64 `json:"access_revision,omitempty"`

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

	// Stale is true if the lease of the sender's map is not valid. The sender may have read that map
	// from its disk, so it is no evidence that the map is current.
	Stale bool `json:"stale,omitempty"`
}

// MaxSSHProbeTime is the longest time that a node spends on one test login to an sshd that responds.
const MaxSSHProbeTime = 30 * time.Second

// SSHProbeRequest asks a candidate to log in to the targets by SSH.
type SSHProbeRequest struct {
	Targets []SSHTarget `json:"targets"`

	// OwnKeysOnly makes the probing node offer only its own SSH keys. By default, the node first offers
	// an unauthorized key, to test that sshd refuses that key.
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

	// AgeSeconds is like ProbedLogin.AgeSeconds, for Forbidden.
	AgeSeconds int `json:"age_seconds,omitempty"`

	// Fault is the machine-readable code for Error. Read it with ClassifyError.
	Fault fault.Code `json:"fault,omitempty"`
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
