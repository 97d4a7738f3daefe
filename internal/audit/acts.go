package audit

// Act is a kind of event. docs/audit.rst lists all of them.
type Act string

// Acts of both daemons.
const (
	DaemonStarted Act = "daemon_started"
	DaemonStopped Act = "daemon_stopped"
	RPCRefused    Act = "rpc_refused"
	RPCServed     Act = "rpc_served" // a call that changes a node
	LinesLost     Act = "lines_lost"
	LinesLeftOut  Act = "lines_left_out" // of those that strangers can cause
)

// Acts of noded.
const (
	MapAccepted        Act = "map_accepted"
	MapFork            Act = "map_fork"
	MapStale           Act = "map_stale"
	MapFresh           Act = "map_fresh"
	MapTrusted         Act = "map_trusted"
	MapOverruled       Act = "map_overruled"    // a recovery did not know a map that this node held
	AccessSuspended    Act = "access_suspended" // an overruled map had revoked it
	AccessReturned     Act = "access_returned"  // likewise, and it is in force
	KeysCreated        Act = "keys_created"
	KeysDestroyed      Act = "keys_destroyed"
	KeysRepaired       Act = "authorized_keys_repaired"
	KeyLineDisabled    Act = "key_line_disabled"
	SessionsEnded      Act = "sessions_ended"
	SSHLogin           Act = "ssh_login"
	ProcessesEnded     Act = "processes_ended" // that a session of a revoked key left running
	PersonChanged      Act = "person_changed"  // by a new map
	HostKeysChanged    Act = "host_keys_changed"
	CertificateRenewed Act = "certificate_renewed"
	ClusterInit        Act = "cluster_init"
	ClusterJoin        Act = "cluster_join"
	ClusterLeave       Act = "cluster_leave"
	HookRun            Act = "hook_run"
	AddressTaken       Act = "address_taken"
	AddressReleased    Act = "address_released"
	GrantReceived      Act = "grant_received" // a service has new files
	GrantLost          Act = "grant_lost"     // its files are removed
)

// Acts of masterd.
const (
	MasterBegan      Act = "master_began"
	MasterEnded      Act = "master_ended"
	ChangeCommitted  Act = "change_committed"
	JobSubmitted     Act = "job_submitted"
	JobEnded         Act = "job_ended"
	JobCanceled      Act = "job_canceled"
	AdmissionCreated Act = "admission_created"
	AdmissionUsed    Act = "admission_used"
	AdmissionSpent   Act = "admission_spent"
	AdmissionRefused Act = "admission_refused"
	AdmissionRevoked Act = "admission_revoked"
	RAPICalled       Act = "rapi_called"
	SignRefused      Act = "sign_refused"
	TermRefused      Act = "term_refused" // a voter claims a raft term that is too far ahead
	LogRefused       Act = "log_refused"  // a leader would change what this voter has committed
	HostKeysRefused  Act = "host_keys_refused"
	GrantsIssued     Act = "grants_issued"   // a node got certificates for its services
	GrantsRefused    Act = "grants_refused"  // a node asked for something for its services that it does not get
	ExpiredRenewed   Act = "expired_renewed" // a node that was away asks for certificates
	Deny             Act = "deny"
	AccessClosed     Act = "access_closed" // admin remove --unmanaged-too or --kill-processes
	Evict            Act = "evict"
	Recover          Act = "recover"
	Failover         Act = "failover"
	Backup           Act = "backup"
	Restore          Act = "restore"
	Unlock           Act = "unlock" // somebody brings the key of a locked candidate
	EnrollTPM        Act = "enroll_tpm"
)

// Outcome is the result of an act.
type Outcome string

// Outcomes. The zero Outcome of an Event is OK, or Refused if it has a code.
const (
	OK      Outcome = "ok"
	Refused Outcome = "refused"
	Failed  Outcome = "failed"
)
