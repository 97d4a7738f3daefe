// Package wire defines the JSON request and response types of the remote API (RAPI). They are Ganeti's
// objects, extended with Rolekey's fields, and objects specific to Rolekey. Fields may be added, but
// are never changed or removed.
//
// The package contains only the types, so that the commands that import it start quickly.
package wire

import (
	"encoding/json"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
)

// Error is the body of an error response. Message is HTML-escaped, as in Ganeti.
type Error struct {
	Code    int          `json:"code"` // the HTTP status
	Message string       `json:"message"`
	Explain string       `json:"explain"`
	Reason  cluster.Code `json:"reason"` // Rolekey's stable error code
	Hint    string       `json:"hint"`
	Node    string       `json:"node"` // the current master, if Reason is not_master

	MasterURL string `json:"master_url,omitempty"` // URL of the master's remote API, using its host name
	Unsure    bool   `json:"unsure,omitempty"`     // true if the request may have taken effect despite the error

	// ClocksDiffer is true if a no_quorum error is caused by differences between the voters' clocks.
	// Waiting for an election does not help in that case.
	ClocksDiffer bool `json:"clocks_differ,omitempty"`

	// ChangesStopped is true if a no_quorum error will persist until a voter is repaired. Node may then
	// hold the master's name.
	ChangesStopped bool `json:"changes_stopped,omitempty"`
}

// Map describes the candidate map, and which version of it each node has confirmed.
type Map struct {
	Cluster      cluster.UUID     `json:"cluster"`
	Epoch        uint64           `json:"epoch"`
	Version      uint64           `json:"version"`
	Hash         cluster.Digest   `json:"hash"`
	Issued       time.Time        `json:"issued"`
	LeaseSeconds uint32           `json:"lease_seconds"`
	Policy       cluster.Policy   `json:"policy"`
	SSHReach     cluster.SSHReach `json:"ssh_reach"`
	Master       *cluster.NodeID  `json:"master"` // null if the map has no master
	Candidates   []MapCandidate   `json:"candidates"`
	Nodes        []MapNode        `json:"nodes"`
	ClusterName  cluster.Name     `json:"cluster_name"`
	MasterName   cluster.Name     `json:"master_name"`
	SSHLease     uint32           `json:"ssh_lease_seconds"`
	Previous     cluster.Digest   `json:"previous"`
	Roster       cluster.Digest   `json:"roster"`
	Recovery     MapRecovery      `json:"recovery"`

	// MinRSABits and Scopes are set only if the map uses format version 4.
	MinRSABits int        `json:"min_rsa_bits,omitempty"`
	Scopes     *MapScopes `json:"scopes,omitempty"`
}

// MapCandidate describes a master candidate and its public keys, as listed in the map.
type MapCandidate struct {
	UUID    cluster.NodeID   `json:"uuid"`
	Name    cluster.Name     `json:"name"`
	Address netip.Addr       `json:"address"`
	Voter   bool             `json:"voter"`
	Client  []cluster.Digest `json:"client"`
	Signing []byte           `json:"signing"` // Ed25519 public key
	SSH     []string         `json:"ssh"`     // public SSH keys in authorized_keys format: type and blob
}

// MapRecovery lists the recovery keys, which can sign a new map after a majority of the voters is lost.
type MapRecovery struct {
	Threshold uint8    `json:"threshold"`
	Keys      [][]byte `json:"keys"`
}

// MapNode describes the map that a node last confirmed to the master. For a node that has not confirmed
// any map, Version is 0, Hash is empty and AgeSeconds is null.
type MapNode struct {
	UUID       cluster.NodeID `json:"uuid"`
	Name       cluster.Name   `json:"name"`
	Role       cluster.Role   `json:"role"`
	Version    uint64         `json:"version"`
	Hash       string         `json:"hash"`
	AgeSeconds *float64       `json:"age_seconds"` // time since the node confirmed the map
	Fresh      bool           `json:"fresh"`
	Reachable  bool           `json:"reachable"`
	Epoch      uint64         `json:"epoch"`
	RPCUntil   *time.Time     `json:"rpc_until"` // when the node stops trusting its map unless it receives an update
	SSHUntil   *time.Time     `json:"ssh_until"`

	// EndUnknown is set if a wrong clock makes the expiry times RPCUntil and SSHUntil unknown. It holds
	// the explanation.
	EndUnknown string `json:"end_unknown,omitempty"`

	Problem string `json:"problem,omitempty"` // why the master's last call to the node failed
}

// Node describes a node in Ganeti's format. The fields about resources for virtual machines are null.
type Node struct {
	Name            cluster.Name   `json:"name"`
	Offline         bool           `json:"offline"`
	MasterCandidate bool           `json:"master_candidate"`
	Drained         bool           `json:"drained"`
	DTotal          *int           `json:"dtotal"`
	DFree           *int           `json:"dfree"`
	SpTotal         *int           `json:"sptotal"`
	SpFree          *int           `json:"spfree"`
	MTotal          *int           `json:"mtotal"`
	MNode           *int           `json:"mnode"`
	MFree           *int           `json:"mfree"`
	PInstCnt        int            `json:"pinst_cnt"`
	SInstCnt        int            `json:"sinst_cnt"`
	CTotal          *int           `json:"ctotal"`
	CNOS            *int           `json:"cnos"`
	CNodes          *int           `json:"cnodes"`
	CSockets        *int           `json:"csockets"`
	PIP             netip.Addr     `json:"pip"`
	SIP             netip.Addr     `json:"sip"`
	Role            string         `json:"role"` // M (master), C (candidate), R (regular), D (drained) or O (offline)
	PInstList       []string       `json:"pinst_list"`
	SInstList       []string       `json:"sinst_list"`
	MasterCapable   bool           `json:"master_capable"`
	VMCapable       bool           `json:"vm_capable"`
	NDParams        map[string]any `json:"ndparams"`
	GroupUUID       *string        `json:"group.uuid"`
	CTime           float64        `json:"ctime"`
	MTime           float64        `json:"mtime"`
	UUID            cluster.NodeID `json:"uuid"`
	SerialNo        int            `json:"serial_no"`
	Tags            []string       `json:"tags"`

	RoleName    cluster.Role  `json:"role_name"` // the role as a word instead of a letter
	Addresses   []netip.Addr  `json:"addresses"`
	Ports       cluster.Ports `json:"ports"`
	Voter       bool          `json:"voter"`
	Joined      bool          `json:"joined"`
	Incarnation uint64        `json:"incarnation"`
	MapEpoch    uint64        `json:"map_epoch"` // epoch of the map that the node last confirmed
	MapVersion  uint64        `json:"map_version"`
	Fresh       bool          `json:"fresh"`
	Reachable   bool          `json:"reachable"`
	Locked      bool          `json:"locked"`                 // true for a master candidate that is waiting to be unlocked
	Health      string        `json:"health,omitempty"`       // the node's worst condition, or "ok"
	Isolation   string        `json:"isolation,omitempty"`    // see NodeDetails.Isolation
	SecondaryIP *netip.Addr   `json:"secondary_ip,omitempty"` // omitted in responses that list nodes

	// UnconfirmedTags lists the node's tags that still await confirmation by root on the master. A tag
	// needs confirmation if, for example, the tag or the node was added over the remote API.
	UnconfirmedTags []string `json:"unconfirmed_tags,omitempty"`
}

// Time is a timestamp in Ganeti's format: Unix seconds and microseconds.
type Time [2]int64

// TimeOf converts t to Ganeti's format. It returns nil for the zero time.
func TimeOf(t time.Time) *Time {
	if t.IsZero() {
		return nil
	}
	return &Time{t.Unix(), int64(t.Nanosecond() / 1000)}
}

// Time converts t to a time.Time in UTC.
func (t Time) Time() time.Time { return time.Unix(t[0], t[1]*1000).UTC() }

// JobHead is the summary of a job that appears in job lists, without logs and results.
type JobHead struct {
	ID         int64             `json:"id"`
	Ops        []json.RawMessage `json:"ops"`
	Status     string            `json:"status"`
	Summary    []string          `json:"summary"`
	OpStatus   []string          `json:"opstatus"`
	ReceivedTS *Time             `json:"received_ts"`
	StartTS    *Time             `json:"start_ts"`
	EndTS      *Time             `json:"end_ts"`
	Error      *string           `json:"error"`
	Actor      string            `json:"actor"`
	RequestID  string            `json:"request_id"`

	// Person is the name of the person whose SSH session or certificate submitted the job. It is nil if
	// the person is unknown or the caller may not see the name.
	Person *string `json:"person"`

	// Reason is the text that the submitter gave as the reason for the job. It is nil if there is none, or if
	// the caller lacks the admin permission.
	Reason *string `json:"reason"`
}

// Job is a job with its logs and results.
type Job struct {
	JobHead
	OpLog       [][]LogEntry      `json:"oplog"`
	OpResult    []json.RawMessage `json:"opresult"`
	Progress    []Progress        `json:"progress"`
	Unreachable []Unreachable     `json:"unreachable"`
	Remaining   remaining.List    `json:"remaining"` // access that the job revoked, but that might still work at the job's end

	// Findings lists all problems that the job found or left unresolved. It is null until the job has
	// ended, and for a job that does not store findings.
	Findings finding.List `json:"findings"`
}

// Progress is a timestamped message about how far a job's change has propagated to the nodes.
type Progress struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// Unreachable describes a node that has not confirmed a change. The node stops trusting the old map at
// RPCUntil, and the old SSH keys at SSHUntil; null means that there is no limit. If the node responded,
// Answer holds the response. If the node refused the change, Code holds the error code.
type Unreachable struct {
	Node     string     `json:"node"`
	RPCUntil *time.Time `json:"rpc_until"`
	SSHUntil *time.Time `json:"ssh_until"`
	Code     string     `json:"code,omitempty"`
	Answer   string     `json:"answer,omitempty"`

	GrantsUntil *time.Time `json:"grants_until,omitempty"` // when the node's service certificates expire

	// EndUnknown is set if a wrong clock makes the expiry times RPCUntil and SSHUntil unknown. It holds
	// the explanation.
	EndUnknown string `json:"end_unknown,omitempty"`
}

// WaitRequest is the body of a request that waits until a job changes.
type WaitRequest struct {
	Fields            []string          `json:"fields"`
	PreviousJobInfo   []json.RawMessage `json:"previous_job_info"`
	PreviousLogSerial *int64            `json:"previous_log_serial"`
}

// WaitReply is the response to WaitRequest. It holds the values of the requested job fields, in the
// requested order, and the new log entries.
type WaitReply struct {
	JobInfo    []json.RawMessage `json:"job_info"`
	LogEntries []LogEntry        `json:"log_entries"`
}

// Archive is the body of a request to discard finished jobs. It selects either the jobs in IDs, or the
// jobs that finished at least AgeSeconds ago.
type Archive struct {
	IDs        []int64 `json:"ids"`
	AgeSeconds *int64  `json:"age_seconds"`
}

// Archived is the response to an Archive request.
type Archived struct {
	Archived []int64 `json:"archived"`
	Active   []int64 `json:"active"`  // jobs that were kept because they have not finished
	Unknown  []int64 `json:"unknown"` // requested job IDs that do not exist
}

// NodeModify is the body of a request to modify a node, and corresponds to Ganeti's OpNodeSetParams. A
// null field leaves the current value unchanged.
type NodeModify struct {
	MasterCandidate *bool `json:"master_candidate,omitempty"`
	Drained         *bool `json:"drained,omitempty"`
	Offline         *bool `json:"offline,omitempty"`
	MasterCapable   *bool `json:"master_capable,omitempty"`
	VMCapable       *bool `json:"vm_capable,omitempty"`
	AutoPromote     bool  `json:"auto_promote"`
	Force           bool  `json:"force"`

	// The following fields change how the node is reached on the network. They cannot be combined with
	// the role and capability flags above in one request.
	SecondaryIP *string        `json:"secondary_ip,omitempty"`
	NDParams    map[string]any `json:"ndparams,omitempty"`
	Addresses   []string       `json:"addresses,omitempty"` // all addresses of the node, primary first; a Rolekey extension
}

// Moves reports whether the request changes how the node is reached on the network.
func (m *NodeModify) Moves() bool {
	return m.SecondaryIP != nil || len(m.NDParams) > 0 || len(m.Addresses) > 0
}

// NodeRename is the body of a request to rename a node.
type NodeRename struct {
	NewName string `json:"new_name"`
}

// Tags holds the parameters of Ganeti's operations on tags.
type Tags struct {
	Kind string   `json:"kind"` // cluster or node
	Name string   `json:"name"`
	Tags []string `json:"tags"`
}

// Redistribute holds the parameters of the operation that sends the cluster's configuration to the
// nodes again.
type Redistribute struct {
	EvenIfDrained bool `json:"even_if_drained,omitempty"` // accept the job even if the job queue is drained
}

// Admit is the body of a request for a join token.
type Admit struct {
	Name       cluster.Name `json:"name"`
	Addresses  []netip.Addr `json:"addresses"`
	TTLSeconds int64        `json:"ttl_seconds"` // lifetime of the token; 0 selects the default

	Readd         bool        `json:"readd,omitempty"` // true to re-add a node that is already a member
	MasterCapable *bool       `json:"master_capable,omitempty"`
	VMCapable     *bool       `json:"vm_capable,omitempty"`
	SecondaryIP   *netip.Addr `json:"secondary_ip,omitempty"`
	SSHPort       uint16      `json:"ssh_port,omitempty"`
	Tags          []string    `json:"tags,omitempty"` // tags that the node gets when it joins
}

// Admitted is the response to Admit. It contains the join token, which cannot be retrieved again.
type Admitted struct {
	Token     string       `json:"token"`
	JoinToken JoinToken    `json:"admission"`
	Outlook   VoterOutlook `json:"outlook"`

	// WasScoped is true if an administrator who is limited to some nodes once had access to a node of
	// this name. The joining node will then not be master capable.
	WasScoped bool `json:"was_scoped,omitempty"`
}

// VoterOutlook describes how adding a node affects the cluster's ability to survive failures.
type VoterOutlook struct {
	Candidates int            `json:"candidates"` // number of master candidates after the node has joined
	Voters     []cluster.Name `json:"voters"`     // the current voters
	Recovery   bool           `json:"recovery"`   // true if the cluster has a recovery key

	LeaseSeconds uint32         `json:"lease_seconds"`
	Policy       cluster.Policy `json:"policy"`
}

// JoinToken is the master's record of a join token.
type JoinToken struct {
	ID        cluster.UUID   `json:"id"`
	Name      cluster.Name   `json:"name"`
	Node      cluster.NodeID `json:"node"`
	Addresses []netip.Addr   `json:"addresses"`
	State     string         `json:"state"`
	Created   time.Time      `json:"created"`
	Expires   time.Time      `json:"expires"`
	Actor     string         `json:"actor"`

	// The following fields hold the node options that the administrator gave when creating the token.
	// If one is absent, the joining node chooses the value.
	MasterCapable *bool      `json:"master_capable,omitempty"`
	VMCapable     *bool      `json:"vm_capable,omitempty"`
	SecondaryIP   netip.Addr `json:"secondary_ip,omitzero"`
	SSHPort       uint16     `json:"ssh_port,omitempty"`
	Tags          []string   `json:"tags,omitempty"`
}
