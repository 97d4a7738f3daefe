package rpc

import (
	"cmp"
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/pending"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/remaining"
)

// URL paths on the unix sockets of the daemons. Each comment gives the daemon that serves the path, the
// HTTP method, and the request and reply types. Only root and the daemon's user may connect. These
// calls use no TLS, and are not checked against the map.
const (
	LocalInit   = "/local/v1/init"   // noded, POST InitRequest -> InitReply
	LocalJoin   = "/local/v1/join"   // noded, POST JoinRequest -> JoinReply
	LocalLeave  = "/local/v1/leave"  // noded, POST LeaveRequest -> LeaveReply; GET is a dry run
	LocalTrust  = "/local/v1/trust"  // noded, POST TrustRequest -> TrustReply
	LocalStatus = "/local/v1/status" // noded, GET -> LocalStatusReply
	LocalEvict  = "/local/v1/evict"  // noded, POST EvictRequest -> EvictReply; GET -> EvictReply
	LocalPeers  = "/local/v1/peers"  // noded, POST PeersRequest -> PeersReply
	LocalView   = "/local/v1/view"   // noded, long poll: GET ?after=EPOCH.VERSION&lease=N -> LocalViewReply

	LocalBootstrap   = "/local/v1/bootstrap"    // masterd, POST BootstrapRequest -> BootstrapReply
	LocalKeysCreate  = "/local/v1/keys/create"  // masterd, POST LocalKeysRequest -> CandidateKeys without SSH keys
	LocalKeysDestroy = "/local/v1/keys/destroy" // masterd, POST {} -> KeyDestroyReply
	LocalKeysState   = "/local/v1/keys"         // masterd, GET -> LocalKeysReply
	LocalFailover    = "/local/v1/failover"     // masterd, POST FailoverRequest -> FailoverReply
	LocalEvictions   = "/local/v1/evictions"    // masterd, GET -> EvictionsReply
)

// LeaveRequest makes this machine leave its cluster. If the cluster needs the node
// as a master candidate, the request is refused unless Certain is set.
type LeaveRequest struct {
	Certain bool `json:"certain,omitempty"`

	// DeleteAdminKeys deletes the administrators' SSH keys. By default, these keys are deleted only if
	// another key is certain to give access to the account. The option also deletes keys that were kept
	// when the machine left an earlier cluster.
	DeleteAdminKeys bool `json:"delete_admin_keys,omitempty"`
}

// InitRequest makes this node the first of a new cluster.
type InitRequest struct {
	Cluster           cluster.Name     `json:"cluster"`
	Node              cluster.Name     `json:"node,omitempty"`
	Addresses         []netip.Addr     `json:"addresses"`          // if empty, the addresses in noded.toml are used
	RecoveryRecipient []string         `json:"recovery_recipient"` // age or SSH public keys to encrypt the recovery key to
	NoRecoveryKey     bool             `json:"no_recovery_key"`
	CandidatePoolSize int              `json:"candidate_pool_size"`
	LeaseSeconds      uint32           `json:"lease_seconds"`
	SSHLeaseSeconds   uint32           `json:"ssh_lease_seconds"`
	Policy            cluster.Policy   `json:"policy,omitempty"`
	SSHReach          cluster.SSHReach `json:"ssh_reach,omitempty"`
	SSHSetup          bool             `json:"ssh_setup"`

	SSHAuthorize  cluster.SSHAuthorize  `json:"ssh_authorize,omitempty"` // empty selects the default
	SSHKeyMode    cluster.SSHKeyMode    `json:"ssh_key_mode,omitempty"`
	SSHKeyType    string                `json:"ssh_key_type,omitempty"`
	SSHKeyBits    int                   `json:"ssh_key_bits,omitempty"`
	SSHKeyStorage cluster.SSHKeyStorage `json:"ssh_key_storage,omitempty"`

	PeopleLeaseSeconds uint32 `json:"people_lease_seconds,omitempty"` // 0 selects the default

	FailoverBy cluster.FailoverBy `json:"failover_by,omitempty"` // empty selects the default

	MinRSABits int `json:"min_rsa_bits,omitempty"` // 0 selects the default

	MasterAddress *cluster.MasterAddress `json:"master_address,omitempty"` // IP address that moves with the master role; may be nil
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
	RecoveryFile string          `json:"recovery_file"` // file with the recovery key; empty if there is no such key
	Completed    bool            `json:"completed"`     // true if this call finished an earlier, interrupted init
}

// JoinRequest carries the join token that gnt-node add printed.
type JoinRequest struct {
	Token     string       `json:"token"`
	Addresses []netip.Addr `json:"addresses"` // if empty, the addresses in noded.toml are used
}

// JoinReply says which cluster the node has joined.
type JoinReply struct {
	Cluster cluster.UUID    `json:"cluster"`
	Node    cluster.NodeID  `json:"node"`
	Name    cluster.Name    `json:"name"`
	Version cluster.Version `json:"version"`

	// Lacks describes the credentials that the node's services are still missing, and why, with one
	// item on each line.
	Lacks string `json:"lacks,omitempty"`

	// Unreached is set if the master did not manage to call the new node in time. It is the address at
	// which the node should be reachable.
	Unreached netip.AddrPort `json:"unreached,omitzero"`

	// Ports holds the node's ports. It is set only together with Unreached.
	Ports cluster.Ports `json:"ports,omitzero"`

	// Replaced describes the machine that this node ran on before. It is set if the node was re-added
	// with none of its old addresses.
	Replaced *remaining.ReplacedMachine `json:"replaced,omitempty"`
}

// TrustRequest tells the node to accept the map whose payload has the given hash, which the local
// administrator has confirmed. The node fetches the map itself from other nodes.
type TrustRequest struct {
	Hash cluster.Digest `json:"hash"`
}

// TrustReply reports which map is in force after a TrustRequest.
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

// PeersRequest gives noded additional addresses for other nodes, to use while its map lacks their
// current addresses.
type PeersRequest struct {
	// Clear discards the addresses from earlier requests.
	Clear bool       `json:"clear"`
	Peers []PeerHint `json:"peers"`
}

// PeerHint lists addresses at which to try one node. A server at such an address is still authenticated
// against the map.
type PeerHint struct {
	Node      string       `json:"node"` // name or UUID
	Addresses []netip.Addr `json:"addresses"`
}

// PeersReply lists all address hints that the node has received through PeersRequest.
type PeersReply struct {
	Peers []PeerHint `json:"peers"`
}

// LocalStatusReply is the state of this node, as noded reports it to the command-line tools.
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

	MasterdLocked bool `json:"masterd_locked,omitempty"` // masterd is waiting for somebody to unlock its keys
	NeedsUpgrade  bool `json:"needs_upgrade,omitempty"`  // a daemon found data from a newer release; see Problem

	// MasterAddress is the primary address of the node that is the master. It is not the cluster
	// address, which moves with the master role.
	MasterAddress netip.Addr `json:"master_address,omitzero"`

	ClusterName cluster.Name `json:"cluster_name,omitempty"` // absent while the node has no roster
	SSHAccount  string       `json:"ssh_account,omitempty"`  // account to which people log in; empty if unknown
	Denied      []Denial     `json:"denied,omitempty"`

	// Pending is the work that this machine's daemons have yet to do. It is absent unless the request
	// has the parameter pending=1.
	Pending []pending.Work `json:"pending,omitzero"`

	// Findings repeats Problem in structured form.
	Findings finding.List `json:"findings,omitempty"`
}

// LocalViewReply is what masterd needs to know about the cluster. noded, which runs
// as root on the same machine, has verified it.
type LocalViewReply struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Addresses   []netip.Addr   `json:"addresses"`
	Ports       cluster.Ports  `json:"ports"`
	CA          []byte         `json:"ca"` // the first trusted CA certificate, in DER; see CAs

	// Map is the map in force.
	Map candmap.Envelope `json:"map"`

	// Chain holds the earlier maps that changed the signing authority, oldest first. If Whole is false,
	// it contains only maps that are newer than masterd's current map.
	Chain []candmap.Envelope `json:"chain"`

	// Beacon is the newest beacon that the node has received.
	Beacon    *candmap.Envelope `json:"beacon"`
	Docs      [][]byte          `json:"docs"`
	Fresh     bool              `json:"fresh"`
	LastHeard time.Time         `json:"last_heard"`

	// Term is the raft term of the most recent master from which this node has accepted a change. See
	// Stamp.
	Term    uint64     `json:"term"`
	Serial  uint64     `json:"serial"`
	Evicted []Eviction `json:"evicted,omitempty"`

	Hints map[cluster.NodeID][]netip.Addr `json:"hints,omitempty"` // additional node addresses, set by PeersRequest

	// CAs holds the DER certificates of all trusted CAs, if there is more than one.
	CAs [][]byte `json:"cas,omitempty"`

	Whole bool `json:"whole,omitempty"` // true if Chain does not omit the maps that masterd already has

	// Origin is noded's estimate of when this machine booted (candmap.Lease.Origin). It is sent in the
	// query parameter "origin", because masterd refuses unknown JSON fields, and that of release 0.10.0
	// has none for it.
	Origin time.Time `json:"-"`
}

// BootstrapRequest asks masterd to create a cluster that consists only of this node. Repeating the
// request returns the same reply.
type BootstrapRequest struct {
	Cluster cluster.UUID   `json:"cluster"`
	Node    cluster.NodeID `json:"node"`

	// Init holds the settings of the new cluster. Init.RecoveryRecipient may be omitted.
	Init     InitRequest      `json:"init"`
	Ports    cluster.Ports    `json:"ports"`
	Server   []byte           `json:"server"`   // signing request for the server certificate (PKCS#10, DER)
	Identity []byte           `json:"identity"` // signing request for the identity certificate (PKCS#10, DER)
	HostKeys []cluster.SSHKey `json:"host_keys"`
	SSH      []cluster.SSHKey `json:"ssh"`
	Recovery candmap.Recovery `json:"recovery"`
	Now      time.Time        `json:"now"`
}

// BootstrapReply holds the new cluster's certificates, gossip key, first map and roster, for noded to
// install.
type BootstrapReply struct {
	CA       []byte           `json:"ca"`
	Server   []byte           `json:"server"`
	Identity []byte           `json:"identity"`
	Gossip   []byte           `json:"gossip"`
	Map      candmap.Envelope `json:"map"`
	Docs     [][]byte         `json:"docs"`
}

// LocalKeysRequest asks masterd to create the keys that its node needs as a master candidate, and to
// return the public keys.
type LocalKeysRequest struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
	Certificate []byte         `json:"certificate"` // client certificate to install, in DER; empty if not issued yet

	Next    bool          `json:"next,omitempty"` // asks for the next client key, for a certificate renewal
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

	// NeedsUpgrade is set if masterd has found data written by a newer release, and describes that
	// data.
	NeedsUpgrade string `json:"needs_upgrade,omitempty"`

	Pending []pending.Work `json:"pending,omitempty"` // masterd's outstanding work; set only with the query parameter pending=1

	Damage string `json:"damage,omitempty"` // human-readable reason why raft's files cannot be used

	// AuditFails is true while masterd cannot write its audit log. With the query parameter AuditFlushQuery, it is
	// also true if some of the waiting lines were not written.
	AuditFails bool `json:"audit_fails,omitempty"`

	// StartFiles reports on the files that masterd needs for a restart. It is set only if the request
	// has the query parameter files=1.
	StartFiles *readiness.StartFiles `json:"start_files,omitempty"`
}

// FailoverRequest moves the master role in a working cluster. If the field To is empty, the voter that
// receives the request becomes the master. If the master receives the request, it hands its role to the
// candidate in the field To.
type FailoverRequest struct {
	To string `json:"to,omitempty"` // name or UUID of the new master
}

// FailoverReply reports the new and the previous master after a failover.
type FailoverReply struct {
	Master   cluster.Name `json:"master"`
	Previous cluster.Name `json:"previous"`
	// Version identifies the map that names the new master.
	Version cluster.Version `json:"version"`
	Steps   []string        `json:"steps"` // human-readable list of the steps taken
}

// Eviction records that the local administrator has made this node refuse a master candidate,
// regardless of the map. An eviction ends if the candidate is re-added to the cluster, because that
// changes the candidate's Incarnation.
type Eviction struct {
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	// Name is the name that the node had when it was evicted.
	Name  cluster.Name `json:"name,omitempty"`
	Since time.Time    `json:"since"`
}

// EvictRequest makes this node refuse a master candidate regardless of the map. With Undo, it cancels
// that eviction.
type EvictRequest struct {
	Node string `json:"node"` // name or UUID
	Undo bool   `json:"undo,omitempty"`
}

// EvictReply lists the candidates that this node refuses. If the list has not taken full effect yet,
// Problem gives a human-readable reason, and noded tries again.
type EvictReply struct {
	Evicted []Eviction `json:"evicted"`
	// Changed is true if this request changed the list.
	Changed bool   `json:"changed"`
	Problem string `json:"problem,omitempty"`
}

// EvictionsReply lists, for each voter, the candidates that the administrator has evicted on that
// voter.
type EvictionsReply struct {
	// Voters has an entry for each voter of the map in force.
	Voters []VoterEvictions `json:"voters"`
}

// VoterEvictions lists the candidates that have been evicted on one voter.
type VoterEvictions struct {
	Node    cluster.NodeID   `json:"node"`
	Name    cluster.Name     `json:"name"`
	Self    bool             `json:"self"`
	Evicted []cluster.NodeID `json:"evicted"`
	// Problem explains why the voter's evictions are not known.
	Problem string `json:"problem,omitempty"`
}
