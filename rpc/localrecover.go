package rpc

import (
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/readiness"
	"rolekey/internal/restoreplan"
	"rolekey/internal/statecopy"
)

// Paths of the calls that recover and back up a cluster, on the unix sockets of the
// daemons.
const (
	LocalRecover = "/local/v1/recover" // noded, POST RecoverRequest -> RecoverReply
	LocalRevive  = "/local/v1/revive"  // masterd, POST ReviveRequest -> ReviveReply
	LocalBackup  = "/local/v1/backup"  // masterd, POST BackupRequest -> stream, about it a BackupReply
)

// Paths of the calls that restore a backup.
const (
	LocalRestore = "/local/v1/restore" // noded, POST RestoreRequest -> RecoverReply
	LocalRefound = "/local/v1/refound" // masterd, POST RefoundRequest -> RefoundReply
)

// RestoreRequest makes this machine, which is in no cluster, the first node of the
// cluster in a backup. Like RecoverRequest it takes two calls. It says which node
// the machine becomes: one from the backup, in its next incarnation, or a new one.
type RestoreRequest struct {
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
	Addresses   []netip.Addr   `json:"addresses"` // empty: from noded.toml
	SSHSetup    bool           `json:"ssh_setup"`
	NoSSHReach  bool           `json:"no_ssh_reach,omitempty"` // the backup says ssh_reach=none
	// Backup is the decrypted backup. It is sent only over local sockets.
	Backup []byte `json:"backup"`
	// Maps has maps from a node's disk that are newer than the backup, oldest first.
	Maps []candmap.Envelope `json:"maps"`
	// Docs has the roster documents of the newest of Maps.
	Docs        [][]byte `json:"docs"`
	IgnoreNewer bool     `json:"ignore_newer,omitempty"`
	NoRecovery  bool     `json:"no_recovery_key,omitempty"` // the cluster has no recovery key, and all nodes will be added again
	RecoverRequest

	IgnoreRunningMaster bool `json:"ignore_running_master,omitempty"`
}

// RefoundRequest is RestoreRequest and what noded prepared for it.
type RefoundRequest struct {
	RestoreRequest
	Ports     cluster.Ports    `json:"ports"`
	ServerCSR []byte           `json:"server"`   // PKCS#10, DER
	NodeCSR   []byte           `json:"identity"` // PKCS#10, DER
	HostKeys  []cluster.SSHKey `json:"host_keys"`
	SSH       []cluster.SSHKey `json:"ssh"`
	Now       time.Time        `json:"now"`
}

// RefoundReply is the payload to sign, or what noded installs.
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
	Chain    []candmap.Envelope `json:"chain"` // maps before the restored one

	Restore *restoreplan.Report `json:"restore,omitempty"`
}

// BackupRequest asks for a backup that is encrypted to age or ssh public keys. Without any, it
// is encrypted to the administrators.
type BackupRequest struct {
	Recipients []string `json:"recipients"`
}

// BackupReply says how new the backup is.
type BackupReply struct {
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`
	Index   uint64          `json:"index"`
	Fresh   bool            `json:"fresh"` // the candidate has heard of the master within the lease

	// Readers says who can open the backup. It is set only if the request named no keys.
	Readers *BackupReaders `json:"readers,omitempty"`
	// Note is what the caller sends to readiness.NotePath when it has stored the backup.
	Note *readiness.BackupNote `json:"note,omitempty"`
}

// BackupReaders says which administrators can open a backup, and why others cannot.
type BackupReaders struct {
	Names []string `json:"names"`
	Left  []string `json:"left"`
}

// RecoverRequest recovers a cluster with only this node. The first call returns the
// payload of the next map. The second has that payload with the signatures of the
// recovery keys, and puts the map in force. The keys themselves never reach a
// daemon.
type RecoverRequest struct {
	// DryRun asks only for a description of the recovery. Nothing may be signed.
	DryRun     bool                `json:"dry_run,omitempty"`
	Payload    []byte              `json:"payload,omitempty"`
	Signatures []candmap.Signature `json:"signatures,omitempty"`
}

// RecoverReply describes what the recovery will do, or has done.
type RecoverReply struct {
	Cluster  cluster.UUID    `json:"cluster"`
	Node     cluster.Name    `json:"node"`
	From     cluster.Version `json:"from"` // the newest map that could be verified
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

	Restore *restoreplan.Report `json:"restore,omitempty"` // nil for a recovery
}

// RecoverNode is what one node answered.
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

// Revived lists how the recovered state differs from the former one.
type Revived struct {
	// Behind is true if the former state did not contain the newest map, which takes precedence.
	Behind  bool           `json:"behind"`
	Removed []cluster.Name `json:"removed"` // nodes of the state that the newest roster does not have
	// Again lists the former candidates that are to be promoted again. If Locks is true, root must promote them.
	Again []cluster.Name `json:"again"`
	// Jobs is the number of jobs that fail because the recovery interrupts them.
	Jobs int `json:"jobs"`
	// Strings is the number of open join tokens that the recovery revokes.
	Strings int  `json:"strings"`
	Locks   bool `json:"locks,omitempty"` // the candidates lock their data
	// StayOut names the nodes that lost the candidate role after the state was stored. They are not
	// promoted automatically.
	StayOut []cluster.Name `json:"stay_out,omitempty"`
	// Unlocks is set if they locked their data and no longer do, because nobody has a
	// recipient key.
	Unlocks bool `json:"unlocks,omitempty"`
	// Lost lists, by name, the access that people and API users lose, because it may have been
	// revoked after the state was stored.
	Lost map[string][]string `json:"lost,omitempty"`
	// Scopes has warnings about scoped people, and about nodes on which they were root.
	Scopes []string `json:"scopes,omitempty"`
	// CAWarnings says what follows if the cluster's CA was replaced after the state was stored.
	CAWarnings []string `json:"ca_warnings,omitempty"`
	// Locked names the other voters that are not lost, but wait for somebody to unlock them.
	Locked []string `json:"locked,omitempty"`
	// Weakened names the settings that allow more than before, or may do so.
	Weakened []string `json:"weakened,omitempty"`
	// Settings are all that concern security, as the cluster continues with them.
	Settings []string `json:"settings,omitempty"`
	// Suspends is set if the master will suspend what a newer map of a returning node had revoked.
	Suspends bool `json:"suspends,omitempty"`
	// Copies compares this node's state with that of the other candidates. Only the plan of a recovery has it.
	Copies *statecopy.Report `json:"copies,omitempty"`
}

// ReviveRequest is RecoverRequest with the newest map that noded knows.
type ReviveRequest struct {
	View LocalViewReply `json:"view"`
	RecoverRequest
}

// ReviveReply is the payload to sign, or the map that is committed.
type ReviveReply struct {
	Payload []byte `json:"payload"`
	Revived
	Committed *MapDelivery `json:"committed,omitempty"`
}

// LocalViewAnswer is masterd's answer to a view. Recovered is a newer map that a
// recovery on this node committed, and that noded does not have yet.
type LocalViewAnswer struct {
	Locked    bool         `json:"locked,omitempty"`   // masterd waits for somebody to unlock its keys
	Starting  bool         `json:"starting,omitempty"` // masterd does not know yet whether they are locked
	Recovered *MapDelivery `json:"recovered,omitempty"`
	// News has what masterd received last, for a noded whose map is stale.
	News *MapPull `json:"news,omitempty"`
}
