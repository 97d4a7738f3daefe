package state

import (
	"encoding/json"
	"net/netip"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/pki"
)

// The kinds of commands.
const (
	KindGenesis      = "genesis"
	KindSetMaster    = "set-master"
	KindSetVoters    = "set-voters"
	KindParamsChange = "params-change"

	// KindFeatureLevel raises the cluster's feature level. A release that supports only level 1 does
	// not know this kind. A replica with such a release therefore stops at this command, instead of
	// running on with an outdated state.
	KindFeatureLevel       = "feature-raise"
	KindGossipChange       = "gossip-change"
	KindRecoveryChange     = "recovery-change"
	KindClusterChange      = "cluster-change"
	KindJoinTokenCreate    = "admission-create"
	KindJoinTokenRevoke    = "admission-revoke"
	KindJoinTokenSpent     = "admission-spent"
	KindNodeAdmit          = "node-admit"
	KindNodeChange         = "node-change"
	KindNodeAddress        = "node-address"
	KindNodeCerts          = "node-certs"
	KindNodeIsolation      = "node-isolation"
	KindNodeRemove         = "node-remove"
	KindHostKeysClaim      = "host-keys-claim"
	KindHostKeysDecide     = "host-keys-decide"
	KindSSHKeys            = "ssh-keys"
	KindSharedKeys         = "shared-keys"
	KindCAChange           = "ca-change"
	KindNodesCerts         = "nodes-certs"
	KindGossipKeys         = "gossip-keys"
	KindRAPIUser           = "rapi-user"
	KindRAPIAdmin          = "rapi-admin"
	KindRAPICert           = "rapi-cert"
	KindAdmin              = "admin"
	KindAdmins             = "admins"
	KindLock               = "lock"
	KindGrants             = "grants"
	KindGrantValue         = "grant-value"
	KindGrantIssue         = "grant-issue"
	KindPersonIssue        = "person-issue"
	KindGrantsConfirm      = "grants-confirm"
	KindGrantRenewal       = "grant-renewal"
	KindNarrowedRevoke     = "narrowed-revoke"
	KindTick               = "tick"
	KindRestartPermit      = "restart-turn"
	KindRestartOverride    = "restart-override"
	KindAuthorities        = "grant-authorities"
	KindRevocationsConfirm = "revocations-confirm"
	KindRemainingDismiss   = "remaining-dismiss"
	KindOverruled          = "overruled"
	KindReturnedConfirm    = "returned-confirm"
	KindGaneti             = "ganeti"
	KindGanetiRoles        = "ganeti-roles"
	KindGanetiReport       = "ganeti-report"
	KindJobSubmit          = "job-submit"
	KindJobUpdate          = "job-update"
	KindJobArchive         = "job-archive"
)

// kinds maps each kind to the decoder of its body.
var kinds = map[string]func([]byte) (body, error){
	KindGenesis:            reader[genesisWire](),
	KindSetMaster:          reader[SetMaster](),
	KindSetVoters:          reader[SetVoters](),
	KindParamsChange:       reader[ParamsChange](),
	KindFeatureLevel:       reader[FeatureLevel](),
	KindGossipChange:       reader[gossipWire](),
	KindRecoveryChange:     reader[RecoveryChange](),
	KindClusterChange:      reader[ClusterChange](),
	KindJoinTokenCreate:    reader[JoinTokenCreate](),
	KindJoinTokenRevoke:    reader[JoinTokenRevoke](),
	KindJoinTokenSpent:     reader[JoinTokenSpent](),
	KindNodeAdmit:          reader[NodeAdmit](),
	KindNodeChange:         reader[NodeChange](),
	KindNodeAddress:        reader[NodeAddress](),
	KindNodeCerts:          reader[NodeCerts](),
	KindNodeIsolation:      reader[NodeIsolation](),
	KindNodeRemove:         reader[NodeRemove](),
	KindHostKeysClaim:      reader[HostKeysClaim](),
	KindHostKeysDecide:     reader[HostKeysDecision](),
	KindSSHKeys:            reader[SSHKeysChange](),
	KindSharedKeys:         reader[sharedWire](),
	KindCAChange:           reader[caWire](),
	KindNodesCerts:         reader[NodesCerts](),
	KindGossipKeys:         reader[gossipKeysWire](),
	KindRAPIUser:           reader[rapiUserWire](),
	KindRAPIAdmin:          reader[RAPIAdminChange](),
	KindRAPICert:           reader[rapiCertWire](),
	KindAdmin:              reader[AdminChange](),
	KindAdmins:             reader[AdminsChange](),
	KindLock:               reader[LockChange](),
	KindGrants:             reader[grantsWire](),
	KindGrantValue:         reader[grantValueWire](),
	KindGrantIssue:         reader[GrantIssue](),
	KindPersonIssue:        reader[PersonIssue](),
	KindGrantsConfirm:      reader[GrantsConfirm](),
	KindGrantRenewal:       reader[GrantRenewal](),
	KindNarrowedRevoke:     reader[NarrowedRevoke](),
	KindTick:               reader[Tick](),
	KindRestartPermit:      reader[RestartPermitChange](),
	KindRestartOverride:    reader[RestartOverrideChange](),
	KindAuthorities:        reader[authoritiesWire](),
	KindRevocationsConfirm: reader[RevocationsConfirm](),
	KindRemainingDismiss:   reader[RemainingDismiss](),
	KindOverruled:          reader[OverruledReport](),
	KindReturnedConfirm:    reader[ReturnedConfirm](),
	KindGaneti:             reader[GanetiChange](),
	KindGanetiRoles:        reader[GanetiRoles](),
	KindGanetiReport:       reader[GanetiReportChange](),
	KindJobSubmit:          reader[JobSubmit](),
	KindJobUpdate:          reader[JobUpdate](),
	KindJobArchive:         reader[JobArchive](),
}

// AboutJobs reports whether commands of this kind only read and write jobs. Such commands
// never change the map.
func AboutJobs(kind string) bool {
	return kind == KindJobSubmit || kind == KindJobUpdate || kind == KindJobArchive
}

// Genesis creates the cluster and version 1 of the map, with the first node as master and
// only voter. The command itself sets Created, CTime, MTime, Serial, Voter and Joined.
type Genesis struct {
	Cluster  Cluster          `json:"cluster"`
	Params   Params           `json:"params"`
	CA       CA               `json:"ca"`
	Gossip   cluster.Secret   `json:"-"`
	Recovery candmap.Recovery `json:"recovery"`
	Node     Node             `json:"node"`

	FeatureLevel int `json:"feature_level,omitempty"` // initial feature level; 0 is treated as 1

	// Recipients holds the fingerprints of the public keys to which the recovery key is encrypted. It
	// is empty if they are unknown.
	Recipients []string `json:"recipients,omitempty"`
}

type genesisWire struct {
	Genesis
	CAKey     []byte `json:"ca_key"`
	GossipKey []byte `json:"gossip_key"`
}

func (g Genesis) wire() any { return genesisWire{g, g.CA.Key.Reveal(), g.Gossip.Reveal()} }

// SetMaster records which node is the master. It is the first command of a new raft leader.
type SetMaster struct {
	Node cluster.NodeID `json:"node"`

	// Anew forces a new map even if nothing else changes. It is used when the last map was dated by a
	// wrong clock.
	Anew bool `json:"anew,omitempty"`
}

// SetVoters replaces the map's voters. Their number must be odd.
type SetVoters struct {
	Voters []cluster.NodeID `json:"voters"`
}

// ParamsChange changes cluster parameters.
type ParamsChange struct {
	Params ParamsPatch `json:"params"`
	Job    *JobUpdate  `json:"job,omitempty"`
}

// ClusterChange changes the cluster's name and tags, and whether it accepts new jobs. Fields that are
// not set change nothing.
type ClusterChange struct {
	Name         *cluster.Name `json:"name,omitempty"`
	AddTags      []string      `json:"add_tags,omitempty"`
	DelTags      []string      `json:"del_tags,omitempty"`
	QueueDrained *bool         `json:"queue_drained,omitempty"`
	Job          *JobUpdate    `json:"job,omitempty"`
}

// FeatureLevel raises the cluster's feature level.
type FeatureLevel struct {
	Level int `json:"level"`
}

// GossipChange replaces the gossip key.
type GossipChange struct {
	Key cluster.Secret `json:"-"`
}

type gossipWire struct {
	Key []byte `json:"key"`
}

func (g GossipChange) wire() any { return gossipWire{g.Key.Reveal()} }

// JoinTokenCreate adds the record of a new join token, and revokes earlier tokens for the same node
// name.
type JoinTokenCreate struct {
	Record pki.Record `json:"record"`
}

// JoinTokenRevoke revokes a join token.
type JoinTokenRevoke struct {
	ID cluster.UUID `json:"id"`
}

// JoinTokenSpent marks a join token as spent when the admitted node first uses its identity
// certificate.
type JoinTokenSpent struct {
	ID       cluster.UUID   `json:"id"`
	Identity cluster.Digest `json:"identity"` // pin of the certificate that was used
}

// NodeAdmit binds a join token to the identity key of the joining machine, and adds the machine as a
// regular node. Repeating it with the same identity key changes nothing.
type NodeAdmit struct {
	Record        cluster.UUID     `json:"record"`
	Remote        netip.Addr       `json:"remote"` // where the request came from
	Node          cluster.NodeID   `json:"node"`   // the node for which the join token was created
	Incarnation   uint64           `json:"incarnation"`
	Name          cluster.Name     `json:"name"`
	Addresses     []netip.Addr     `json:"addresses"`
	Ports         cluster.Ports    `json:"ports"`
	HostKeys      []cluster.SSHKey `json:"host_keys"`
	Server        cluster.Digest   `json:"server"` // hash of the node's server key
	Identity      cluster.Digest   `json:"identity"`
	ServerCert    []byte           `json:"server_cert"` // DER
	IdentityCert  []byte           `json:"identity_cert"`
	MasterCapable bool             `json:"master_capable"`
	VMCapable     bool             `json:"vm_capable"`
}

// NodeChange changes the flags, the candidate keys and the tags of a node. A demoted node
// loses its keys and its vote with the same command. A promotion needs Keys.
type NodeChange struct {
	Node      cluster.NodeID    `json:"node"`
	Flags     *FlagPatch        `json:"flags,omitempty"`
	Keys      *CandidateKeys    `json:"keys,omitempty"`
	Candidate []byte            `json:"candidate,omitempty"` // client certificate in DER; requires Keys
	Voters    *[]cluster.NodeID `json:"voters,omitempty"`    // the new voters, or nil to keep them
	AddTags   []string          `json:"add_tags,omitempty"`
	DelTags   []string          `json:"del_tags,omitempty"`
	StaysOut  *bool             `json:"stays_out,omitempty"`

	// Isolate means that the administrator confirms master_capable=no for the node. This confirmation
	// is required before a person with a scope (access to selected nodes only) can be root on the node.
	Isolate bool `json:"isolate,omitempty"`

	// Unmark means that the administrator lets the node become master capable although it has been in a
	// scope.
	Unmark bool `json:"unmark,omitempty"`

	// Held sets whether the Ganeti sync is barred from promoting the node; see GanetiNode.Held. It is
	// ignored unless the cluster runs beside Ganeti.
	Held *bool      `json:"held,omitempty"`
	Job  *JobUpdate `json:"job,omitempty"`

	// Maintenance means that the field Held is changed because the node enters or leaves maintenance
	// (drained or offline). Such a change has no effect if the node is already barred from promotion
	// for another reason.
	Maintenance bool `json:"maintenance,omitempty"`

	Precondition *Precondition `json:"-"` // precondition of the change; may be nil
}

// NodeAddress changes the name, the addresses, the ports or the host keys of a node.
type NodeAddress struct {
	Node      cluster.NodeID    `json:"node"`
	Name      *cluster.Name     `json:"name,omitempty"`
	Addresses []netip.Addr      `json:"addresses,omitempty"`
	Ports     *cluster.Ports    `json:"ports,omitempty"`
	HostKeys  *[]cluster.SSHKey `json:"host_keys,omitempty"`
	Job       *JobUpdate        `json:"job,omitempty"`
}

// Kinds of NodeCerts.
const (
	CertServer    = "server"
	CertIdentity  = "identity"
	CertCandidate = "candidate"
	CertSSH       = "ssh"     // the candidate's SSH keys
	CertSigning   = "signing" // the candidate's signing key
)

// NodeCerts is one phase in the renewal of a node's key or certificate. The new list of accepted keys
// is in the field Pins, or in the field SSH if Kind is CertSSH. The list has two entries while both the
// old and the new key are valid, and one entry after the old key is retired. The new list must have an
// entry in common with the previous list, so that no phase locks a node out. A signing key is replaced
// in a single phase.
type NodeCerts struct {
	Node    cluster.NodeID     `json:"node"`
	Kind    string             `json:"kind"`
	Cert    []byte             `json:"cert,omitempty"` // new certificate in DER; empty to keep the stored one
	Pins    []cluster.Digest   `json:"pins,omitempty"`
	SSH     []cluster.SSHKey   `json:"ssh,omitempty"`
	Signing candmap.SigningKey `json:"signing,omitempty"`
	Job     *JobUpdate         `json:"job,omitempty"`

	// Was holds the hashes of the node's accepted keys at the time when this change was computed. The
	// method Current refuses the change if the node's hashes differ from Was. Nil skips this check.
	Was []cluster.Digest `json:"-"`
}

// NodeRemove removes a node from the cluster.
type NodeRemove struct {
	Node   cluster.NodeID    `json:"node"`
	Voters *[]cluster.NodeID `json:"voters,omitempty"`
	Job    *JobUpdate        `json:"job,omitempty"`

	Precondition *Precondition `json:"-"` // precondition of the removal; may be nil
}

// JobSubmit queues a job. Result.JobID is its number.
type JobSubmit struct {
	Ops     []json.RawMessage `json:"ops"` // the operations, as JSON objects with an OP_ID like Ganeti's
	Summary []string          `json:"summary"`
	Step    string            `json:"step,omitempty"`
	Data    json.RawMessage   `json:"data,omitempty"`
	Revokes bool              `json:"revokes,omitempty"` // the job revokes access, so a full queue accepts it; set by Propose
	Person  string            `json:"person,omitempty"`  // the person who submits the job; set by Propose
}

// SubmitOp returns the command body that queues a job with the single operation op.
func SubmitOp(op opcode.Op) JobSubmit {
	return JobSubmit{Ops: []json.RawMessage{op.Body}, Summary: []string{op.Summary}}
}

// JobUpdate changes a job that has not ended. Fields that are not set change nothing.
type JobUpdate struct {
	ID int64 `json:"id"`

	// Status is the job's new status. Unless OpStatus is set, it also applies to every opcode that has
	// not ended.
	Status      JobStatus         `json:"status,omitempty"`
	OpStatus    []JobStatus       `json:"op_status,omitempty"` // new status of each opcode
	OpResult    []json.RawMessage `json:"op_result,omitempty"` // new result of each opcode
	Log         []LogLine         `json:"log,omitempty"`       // lines to append to the job's log
	Progress    []string          `json:"progress,omitempty"`  // messages to append to Job.Progress
	Unreachable *[]Unreachable    `json:"unreachable,omitempty"`
	Error       *string           `json:"error,omitempty"`
	Step        *string           `json:"step,omitempty"`
	Data        json.RawMessage   `json:"data,omitempty"`
	Remaining   remaining.List    `json:"remaining,omitempty"` // revoked access that may still work; see SetRemaining
	Findings    finding.List      `json:"findings,omitzero"`   // replaces the job's findings; see SetFindings

	// Coverage may be set in the update that ends a verify job, from feature level LevelLastVerify on.
	Coverage *VerifyCoverage `json:"coverage,omitempty"`
}

// LogLine is a line to append to a job's log.
type LogLine struct {
	Op   int    `json:"op"`
	Type string `json:"type,omitempty"` // defaults to "message"
	Text string `json:"text"`
}

// JobArchive removes jobs that have ended. It ignores all others.
type JobArchive struct {
	IDs []int64 `json:"ids"`
}
