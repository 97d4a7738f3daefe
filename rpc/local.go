package rpc

import (
	"cmp"
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/pending"
	"rolekey/internal/remaining"
	"rolekey/internal/startfiles"
)

// Paths on the unix sockets of the daemons. Only root and the user of the daemon
// may connect. There is no TLS, and the map does not matter.
const (
	LocalInit   = "/local/v1/init"   // noded, POST InitRequest -> InitReply
	LocalJoin   = "/local/v1/join"   // noded, POST JoinRequest -> JoinReply
	LocalLeave  = "/local/v1/leave"  // noded, POST LeaveRequest -> LeaveReply; GET -> the LeaveReply that a POST would get
	LocalTrust  = "/local/v1/trust"  // noded, POST TrustRequest -> TrustReply
	LocalStatus = "/local/v1/status" // noded, GET -> LocalStatusReply
	LocalEvict  = "/local/v1/evict"  // noded, POST EvictRequest -> EvictReply; GET -> EvictReply
	LocalPeers  = "/local/v1/peers"  // noded, POST PeersRequest -> PeersReply
	LocalView   = "/local/v1/view"   // noded, GET ?after=E.V&lease=N -> LocalViewReply, long poll

	LocalBootstrap   = "/local/v1/bootstrap"    // masterd, POST BootstrapRequest -> BootstrapReply
	LocalKeysCreate  = "/local/v1/keys/create"  // masterd, POST LocalKeysRequest -> CandidateKeys (no SSH)
	LocalKeysDestroy = "/local/v1/keys/destroy" // masterd, POST {} -> KeyDestroyReply
	LocalKeysState   = "/local/v1/keys"         // masterd, GET -> LocalKeysReply
	LocalFailover    = "/local/v1/failover"     // masterd, POST FailoverRequest -> FailoverReply
	LocalEvictions   = "/local/v1/evictions"    // masterd, GET -> EvictionsReply
)

// LeaveRequest makes this machine leave its cluster. If the cluster needs the node
// as a master candidate, the request is refused unless Certain is set.
type LeaveRequest struct {
	Certain bool `json:"certain,omitempty"`
	// DeleteAdminKeys deletes the SSH keys of the administrators even if root has no other key,
	// also those that stayed when the machine left a cluster earlier.
	DeleteAdminKeys bool `json:"delete_admin_keys,omitempty"`
}

// InitRequest makes this node the first of a new cluster.
type InitRequest struct {
	Cluster           cluster.Name     `json:"cluster"`
	Node              cluster.Name     `json:"node,omitempty"`
	Addresses         []netip.Addr     `json:"addresses"`          // empty: from noded.toml
	RecoveryRecipient []string         `json:"recovery_recipient"` // age or ssh public keys
	NoRecoveryKey     bool             `json:"no_recovery_key"`
	CandidatePoolSize int              `json:"candidate_pool_size"`
	LeaseSeconds      uint32           `json:"lease_seconds"`
	SSHLeaseSeconds   uint32           `json:"ssh_lease_seconds"`
	Policy            cluster.Policy   `json:"policy,omitempty"`
	SSHReach          cluster.SSHReach `json:"ssh_reach,omitempty"`
	SSHSetup          bool             `json:"ssh_setup"`

	SSHAuthorize  cluster.SSHAuthorize  `json:"ssh_authorize,omitempty"` // empty: the default
	SSHKeyMode    cluster.SSHKeyMode    `json:"ssh_key_mode,omitempty"`
	SSHKeyType    string                `json:"ssh_key_type,omitempty"`
	SSHKeyBits    int                   `json:"ssh_key_bits,omitempty"`
	SSHKeyStorage cluster.SSHKeyStorage `json:"ssh_key_storage,omitempty"`

	PeopleLeaseSeconds uint32 `json:"people_lease_seconds,omitempty"` // 0: the default

	FailoverBy cluster.FailoverBy `json:"failover_by,omitempty"` // empty: the default

	MinRSABits int `json:"min_rsa_bits,omitempty"` // 0: the default

	MasterAddress *cluster.MasterAddress `json:"master_address,omitempty"` // nil: the cluster has none
}

// SSHSettings returns how the new cluster handles SSH keys.
func (r InitRequest) SSHSettings() cluster.SSHSettings {
	d := cluster.DefaultSSHSettings
	return cluster.SSHSettings{
		KeyMode:   cmp.Or(r.SSHKeyMode, d.KeyMode),
		KeyType:   cmp.Or(r.SSHKeyType, d.KeyType),
		KeyBits:   r.SSHKeyBits,
		Storage:   cmp.Or(r.SSHKeyStorage, d.Storage),
		Authorize: cmp.Or(r.SSHAuthorize, d.Authorize),
	}
}

// InitReply describes the new cluster.
type InitReply struct {
	Cluster      cluster.UUID    `json:"cluster"`
	Node         cluster.NodeID  `json:"node"`
	Version      cluster.Version `json:"version"`
	Hash         cluster.Digest  `json:"hash"`
	RecoveryFile string          `json:"recovery_file"` // "" without a recovery key
	Completed    bool            `json:"completed"`     // an interrupted init was finished
}

// JoinRequest carries the join token that gnt-node add printed.
type JoinRequest struct {
	Token     string       `json:"token"`
	Addresses []netip.Addr `json:"addresses"` // empty: from noded.toml
}

// JoinReply says which cluster the node has joined.
type JoinReply struct {
	Cluster cluster.UUID    `json:"cluster"`
	Node    cluster.NodeID  `json:"node"`
	Name    cluster.Name    `json:"name"`
	Version cluster.Version `json:"version"`
	// Lacks says what the node's services are still missing, and why, with one item on each line.
	Lacks string `json:"lacks,omitempty"`
	// Unreached is where the master has not reached the node in time; zero: it has.
	Unreached netip.AddrPort `json:"unreached,omitzero"`
	// Ports are the node's ports, if Unreached is set. Releases up to 0.4.0 do not send them.
	Ports cluster.Ports `json:"ports,omitzero"`
	// Replaced is the node's former machine, if the node was added again without any of its addresses.
	Replaced *remaining.ReplacedMachine `json:"replaced,omitempty"`
}

// TrustRequest names a map that local root trusts, by the hash of its payload. The
// node asks other nodes for the map itself.
type TrustRequest struct {
	Hash cluster.Digest `json:"hash"`
}

// TrustReply says which map is in force.
type TrustReply struct {
	Version cluster.Version `json:"version"`
	// Previous identifies the map that the node held before, or is zero if it had none. It equals Version if the
	// node already held this map.
	Previous cluster.Version `json:"previous"`
	// From is the node that supplied the map. It is empty if this node already held it.
	From    cluster.Name `json:"from,omitempty"`
	Fresh   bool         `json:"fresh"`
	Durable bool         `json:"durable"`
	// Problems lists what went wrong although the map is in force.
	Problems []string `json:"problems"`
}

// PeersRequest says where other nodes are, as long as the map does not.
type PeersRequest struct {
	// Clear discards the addresses from earlier requests.
	Clear bool       `json:"clear"`
	Peers []PeerHint `json:"peers"`
}

// PeerHint is the address of one node. The map decides whether the server there is
// that node.
type PeerHint struct {
	Node      string       `json:"node"` // name or UUID
	Addresses []netip.Addr `json:"addresses"`
}

// PeersReply lists all such hints.
type PeersReply struct {
	Peers []PeerHint `json:"peers"`
}

// LocalStatusReply is the state of this node, for the commands.
type LocalStatusReply struct {
	State   string          `json:"state"` // "none", "initializing", "joining", "member", "removed"
	Cluster cluster.UUID    `json:"cluster"`
	Node    cluster.NodeID  `json:"node"`
	Name    cluster.Name    `json:"name,omitempty"`
	Role    string          `json:"role"`
	Master  cluster.Name    `json:"master,omitempty"`
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`
	Fresh   bool            `json:"fresh"`
	// Problem explains what is wrong with the node. It is empty if nothing is.
	Problem string `json:"problem"`

	MasterdLocked bool `json:"masterd_locked,omitempty"` // somebody must unlock this candidate
	NeedsUpgrade  bool `json:"needs_upgrade,omitempty"`  // a daemon has met state of a newer release; Problem names it

	// MasterAddress is the first of the master's own addresses, not the cluster address.
	MasterAddress netip.Addr `json:"master_address,omitzero"`
}

// LocalViewReply is what masterd needs to know about the cluster. noded, which runs
// as root on the same machine, has verified it.
type LocalViewReply struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Addresses   []netip.Addr   `json:"addresses"`
	Ports       cluster.Ports  `json:"ports"`
	CA          []byte         `json:"ca"` // DER; the first of CAs
	// Map is the map in force.
	Map candmap.Envelope `json:"map"`
	// Chain has maps that precede Map: those that changed the authority, and the recent ones.
	Chain []candmap.Envelope `json:"chain"`
	// Beacon is the newest beacon that the node has received.
	Beacon    *candmap.Envelope `json:"beacon"`
	Docs      [][]byte          `json:"docs"`
	Fresh     bool              `json:"fresh"`
	LastHeard time.Time         `json:"last_heard"`
	// Term is the raft term of the newest Stamp that the node has obeyed.
	Term    uint64     `json:"term"`
	Serial  uint64     `json:"serial"`
	Evicted []Eviction `json:"evicted,omitempty"`

	Hints map[cluster.NodeID][]netip.Addr `json:"hints,omitempty"` // see PeersRequest

	// CAs has the DER certificates of all trusted authorities, if there is more than one.
	CAs [][]byte `json:"cas,omitempty"`

	Whole bool `json:"whole,omitempty"` // Chain has every map that noded holds, and not only the latest ones

	// Origin is candmap.Lease.Origin of noded. It travels in the query parameter origin, because a
	// masterd of an older release refuses an unknown member.
	Origin time.Time `json:"-"`
}

// BootstrapRequest asks masterd to found a cluster with only this node. The same
// request again gets the same answer.
type BootstrapRequest struct {
	Cluster cluster.UUID   `json:"cluster"`
	Node    cluster.NodeID `json:"node"`
	// Init has the settings of the new cluster. Its recovery recipients may be left out.
	Init     InitRequest      `json:"init"`
	Ports    cluster.Ports    `json:"ports"`
	Server   []byte           `json:"server"`   // PKCS#10, DER
	Identity []byte           `json:"identity"` // PKCS#10, DER
	HostKeys []cluster.SSHKey `json:"host_keys"`
	SSH      []cluster.SSHKey `json:"ssh"`
	Recovery candmap.Recovery `json:"recovery"`
	Now      time.Time        `json:"now"`
}

// BootstrapReply has what noded installs.
type BootstrapReply struct {
	CA       []byte           `json:"ca"`
	Server   []byte           `json:"server"`
	Identity []byte           `json:"identity"`
	Gossip   []byte           `json:"gossip"`
	Map      candmap.Envelope `json:"map"`
	Docs     [][]byte         `json:"docs"`
}

// LocalKeysRequest asks masterd for candidate keys of its node.
type LocalKeysRequest struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
	Certificate []byte         `json:"certificate"` // DER; empty: none yet

	Next    bool          `json:"next,omitempty"` // asks for the client key that is to be used next
	Signing *SigningOrder `json:"signing,omitempty"`
	// Lock says how to lock the keyring if this request creates one.
	Lock *LockOrder `json:"lock,omitempty"`
}

// LocalKeysReply tells whether masterd holds candidate keys.
type LocalKeysReply struct {
	Present bool `json:"present"`
	// Locked is true while masterd waits for somebody to unlock the keys.
	Locked bool `json:"locked,omitempty"`
	// Starting is true while masterd does not know yet whether the keys are locked.
	Starting bool             `json:"starting,omitempty"`
	Client   []cluster.Digest `json:"client"`

	// NeedsUpgrade describes state of a newer release that masterd has encountered.
	NeedsUpgrade string `json:"needs_upgrade,omitempty"`

	Pending []pending.Work `json:"pending,omitempty"` // only if the request has the parameter pending=1

	Damage string `json:"damage,omitempty"` // for people: why raft's files cannot be used

	StartFiles *startfiles.Report `json:"start_files,omitempty"` // only if the request has the parameter files=1
}

// FailoverRequest moves the master role while the cluster works. Sent to a voter
// without a name, it makes that voter the master. Sent to the master, it hands the
// role to the named candidate.
type FailoverRequest struct {
	To string `json:"to,omitempty"` // name or UUID
}

// FailoverReply says who is the master.
type FailoverReply struct {
	Master   cluster.Name `json:"master"`
	Previous cluster.Name `json:"previous"`
	// Version identifies the map that names the new master.
	Version cluster.Version `json:"version"`
	Steps   []string        `json:"steps"` // for people: what was done
}

// Eviction is a candidate that local root has evicted, in one incarnation.
type Eviction struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	// Name is the name that the node had when it was evicted.
	Name  cluster.Name `json:"name,omitempty"`
	Since time.Time    `json:"since"`
}

// EvictRequest evicts a candidate on this node, or cancels that.
type EvictRequest struct {
	Node string `json:"node"` // name or UUID
	Undo bool   `json:"undo,omitempty"`
}

// EvictReply lists the candidates that this node refuses. If something does not
// follow yet, Problem says why, for people; noded tries again.
type EvictReply struct {
	Evicted []Eviction `json:"evicted"`
	// Changed is true if this request changed the list.
	Changed bool   `json:"changed"`
	Problem string `json:"problem,omitempty"`
}

// EvictionsReply lists the evictions that each voter reports.
type EvictionsReply struct {
	// Voters has an entry for each voter of the map in force.
	Voters []VoterEvictions `json:"voters"`
}

// VoterEvictions is the answer of one voter.
type VoterEvictions struct {
	Node    cluster.NodeID   `json:"node"`
	Name    cluster.Name     `json:"name"`
	Self    bool             `json:"self"`
	Evicted []cluster.NodeID `json:"evicted"`
	// Problem explains why the voter's evictions are not known.
	Problem string `json:"problem,omitempty"`
}
