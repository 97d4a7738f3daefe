package rpc

import (
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/readiness"
)

// Paths of the calls that recover and back up a cluster, on the unix sockets of the
// daemons.
const (
	LocalRecover = "/local/v1/recover" // noded, POST RecoverRequest -> RecoverReply
	LocalRevive  = "/local/v1/revive"  // masterd, POST ReviveRequest -> ReviveReply
	LocalBackup  = "/local/v1/backup"  // masterd, POST BackupRequest -> byte stream, with a BackupReply in a header
)

// Paths of the calls that restore a backup.
const (
	LocalRestore = "/local/v1/restore" // noded, POST RestoreRequest -> RecoverReply
	LocalRefound = "/local/v1/refound" // masterd, POST RefoundRequest -> RefoundReply
)

// RestoreRequest restores a cluster from a backup, with this machine as the first node. The machine
// must not be in a cluster. It either becomes a new node, or replaces a node from the backup with the
// next Incarnation. As with RecoverRequest, a first call returns the map to sign, and a second call
// supplies the signatures.
type RestoreRequest struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
	Addresses   []netip.Addr   `json:"addresses"` // if empty, the addresses in noded.toml are used
	SSHSetup    bool           `json:"ssh_setup"`
	NoSSHReach  bool           `json:"no_ssh_reach,omitempty"` // true if the backup has the setting ssh_reach=none

	// Backup is the decrypted backup. It is sent only over local sockets.
	Backup []byte `json:"backup"`

	// Maps has maps from a node's disk that are newer than the backup, oldest first.
	Maps []candmap.Envelope `json:"maps"`

	// Docs holds the roster documents for the newest map in Maps.
	Docs        [][]byte `json:"docs"`
	IgnoreNewer bool     `json:"ignore_newer,omitempty"`
	NoRecovery  bool     `json:"no_recovery_key,omitempty"` // the cluster has no recovery key, so all nodes must be added again
	RecoverRequest

	IgnoreRunningMaster bool `json:"ignore_running_master,omitempty"`
}

// RefoundRequest is the RestoreRequest that noded forwards to masterd, together with the signing
// requests and public keys that noded has prepared for this node.
type RefoundRequest struct {
	RestoreRequest
	Ports     cluster.Ports    `json:"ports"`
	ServerCSR []byte           `json:"server"`   // signing request for the server certificate (PKCS#10, DER)
	NodeCSR   []byte           `json:"identity"` // signing request for the identity certificate (PKCS#10, DER)
	HostKeys  []cluster.SSHKey `json:"host_keys"`
	SSH       []cluster.SSHKey `json:"ssh"`
	Now       time.Time        `json:"now"`
}

// RefoundReply is masterd's reply during a restore. After the first call it holds the map payload to
// sign. After the second it holds the certificates, gossip key and maps for noded to install.
type RefoundReply struct {
	ReviveReply
	From     cluster.Version    `json:"from"`
	FromHash cluster.Digest     `json:"from_hash"`
	Recovery candmap.Recovery   `json:"recovery"`
	Nodes    []RecoverNode      `json:"nodes"`
	CA       []byte             `json:"ca"`
	Server   []byte             `json:"server_certificate"`
	Identity []byte             `json:"identity_certificate"`
	Gossip   []byte             `json:"gossip"`
	Chain    []candmap.Envelope `json:"chain"` // the maps that precede the restored map

	Restore *RestoreReport `json:"restore,omitempty"`
}

// BackupRequest asks for a backup that is encrypted to Recipients, which are age or SSH public keys. If
// Recipients is empty, the backup is encrypted to the administrators' keys.
type BackupRequest struct {
	Recipients []string `json:"recipients"`
}

// BackupReply describes a backup, including the map version and raft index at which it was taken.
type BackupReply struct {
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`
	Index   uint64          `json:"index"`
	Fresh   bool            `json:"fresh"` // whether this candidate had heard from the master within the last lease

	// Readers lists who can decrypt the backup. It is set only if the request had no Recipients.
	Readers *BackupReaders `json:"readers,omitempty"`

	// Note describes the backup. After storing the backup, the caller sends Note to readiness.NotePath,
	// so that the backup is recorded.
	Note *readiness.BackupNote `json:"note,omitempty"`

	// Revoked holds the fingerprints of the request's Recipients that are revoked, expired or suspended as
	// logins.
	Revoked []string `json:"revoked,omitempty"`
}

// BackupReaders describes who can decrypt a backup. The field Names lists the administrators who can.
// The field Left explains why the other administrators cannot.
type BackupReaders struct {
	Names []string `json:"names"`
	Left  []string `json:"left"`
}

// RecoverRequest recovers a cluster with this node as its only voter. It takes two calls. The first
// returns the payload of the next map. The second sends that payload back with the signatures of the
// recovery keys, and puts the map in force. The private recovery keys never reach a daemon.
type RecoverRequest struct {
	// DryRun asks only for a description of what the recovery would do. The result must not be signed.
	DryRun     bool                `json:"dry_run,omitempty"`
	Payload    []byte              `json:"payload,omitempty"`
	Signatures []candmap.Signature `json:"signatures,omitempty"`
}

// RecoverReply describes what the recovery will do, or has done.
type RecoverReply struct {
	Cluster  cluster.UUID    `json:"cluster"`
	Node     cluster.Name    `json:"node"`
	From     cluster.Version `json:"from"` // version of the newest verifiable map, from which the recovery continues
	FromHash cluster.Digest  `json:"from_hash"`
	Version  cluster.Version `json:"version"`
	Hash     cluster.Digest  `json:"hash"`
	Payload  []byte          `json:"payload"`

	// Recovery names the recovery keys that must sign Payload.
	Recovery candmap.Recovery `json:"recovery"`
	Nodes    []RecoverNode    `json:"nodes"`
	Revived

	// Durable is true if the new map is in force on this node, and saved on its disk.
	Durable bool `json:"durable"`

	// Problems lists what went wrong although the map is in force.
	Problems []string `json:"problems"`

	Restore *RestoreReport `json:"restore,omitempty"` // nil for a recovery
}

// RecoverNode is one node's answer when it was asked for its map during a recovery or restore.
type RecoverNode struct {
	Name  cluster.Name   `json:"name"`
	UUID  cluster.NodeID `json:"uuid"`
	Role  string         `json:"role"`
	Voter bool           `json:"voter"`

	// Version identifies the node's map. It is zero if the node did not answer.
	Version cluster.Version `json:"version"`

	// Problem explains why the node did not answer, or why its map was not accepted.
	Problem string `json:"problem"`

	// Hash is the hash of the node's map, if the node reported it during a restore.
	Hash cluster.Digest `json:"hash,omitzero"`
}

// Revived describes how a recovery or restore changes the cluster's state, compared with the stored
// state from which it starts.
type Revived struct {
	// Behind is true if the stored state is older than the newest map that was found. That map then
	// takes precedence.
	Behind  bool           `json:"behind"`
	Removed []cluster.Name `json:"removed"` // nodes that are in the stored state but not in the newest roster

	// Again lists the former candidates. They are regular nodes until the administrator promotes them or,
	// if FollowsGaneti is true, until Ganeti confirms their role.
	Again         []cluster.Name `json:"again"`
	FollowsGaneti bool           `json:"follows_ganeti,omitempty"`

	// Withheld lists the grants for which a node in Again gets nothing new until it is promoted.
	Withheld []string `json:"withheld,omitempty"`

	// Jobs is the number of jobs that fail because the recovery interrupts them.
	Jobs int `json:"jobs"`

	// Strings is the number of unused join tokens that the recovery revokes.
	Strings int  `json:"strings"`
	Locks   bool `json:"locks,omitempty"` // whether autolock is on, so that candidates lock their data

	// StayOut names the nodes that lost the candidate role after the state was stored, or by being set
	// offline. They are not promoted automatically.
	StayOut []cluster.Name `json:"stay_out,omitempty"`

	// Unlocks is true if the recovery turns autolock off, because nobody has a recipient key with which
	// to unlock the candidates.
	Unlocks bool `json:"unlocks,omitempty"`

	// Lost lists the access that the recovery takes from people and API users, by name. The recovery
	// starts from a stored state, and this access may have been revoked after that state was stored.
	Lost map[string][]string `json:"lost,omitempty"`

	// Scopes holds warnings about people whose access is limited to some nodes, and about the nodes on
	// which they had root access.
	Scopes []string `json:"scopes,omitempty"`

	// CAWarnings describes the consequences if the cluster's CA was replaced after the state was
	// stored.
	CAWarnings []string `json:"ca_warnings,omitempty"`

	// Locked lists the other voters that still exist, and are only waiting for somebody to unlock them.
	Locked []string `json:"locked,omitempty"`

	// Weakened lists the settings that are, or may be, more permissive after the recovery than before.
	Weakened []string `json:"weakened,omitempty"`

	// Settings lists all security-related settings, with the values that they have after the recovery.
	Settings []string `json:"settings,omitempty"`

	// Suspends is true if the master will suspend access that the recovery restores by mistake. A
	// recovery may miss the map that revoked somebody's access. The master notices the mistake when a
	// node with that map comes back.
	Suspends bool `json:"suspends,omitempty"`

	// Copies compares this node's stored state with that of the other candidates. It is set only when a
	// recovery is being planned.
	Copies *StateCopyReport `json:"copies,omitempty"`
}

// ReviveRequest is the RecoverRequest that noded forwards to masterd, together with the newest map that
// noded knows.
type ReviveRequest struct {
	View LocalViewReply `json:"view"`
	RecoverRequest
}

// ReviveReply is masterd's reply during a recovery. It holds the map payload to sign or, once the
// signatures have been supplied, the committed map.
type ReviveReply struct {
	Payload []byte `json:"payload"`
	Revived
	Committed *MapDelivery `json:"committed,omitempty"`
}

// LocalViewAnswer is masterd's reply when noded sends it the current map and roster. Recovered is set
// if a recovery on this node has committed a newer map that noded does not have yet.
type LocalViewAnswer struct {
	Locked    bool         `json:"locked,omitempty"`   // masterd waits for somebody to unlock its keys
	Starting  bool         `json:"starting,omitempty"` // masterd does not know yet whether its keys are locked
	Recovered *MapDelivery `json:"recovered,omitempty"`

	AuditFails bool `json:"audit_fails,omitempty"` // masterd cannot write its audit log

	// News holds masterd's current map and its newest beacon. It is sent when the lease of noded's map
	// has expired.
	News *MapPull `json:"news,omitempty"`
}
