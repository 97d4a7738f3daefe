// Package readiness has the types in which nodes and the master say how well a cluster is prepared
// for an emergency. Package masterd/internal/health makes the Report.
package readiness

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

// CodeRecipientsUnknown says that it is not known who can open the recovery key.
const CodeRecipientsUnknown finding.Code = "recovery-recipients-unknown"

// Report is the part of the status on readiness.
type Report struct {
	Backup       Backup        `json:"backup"`
	EmergencyKey *EmergencyKey `json:"emergency_key,omitempty"` // nil: the cluster does not manage SSH
	Voters       int           `json:"voters"`
	RecoveryKey  RecoveryKey   `json:"recovery_key"`
	Notices      finding.List  `json:"notices"`
}

// State is what is known of the last backup, or of the recovery key.
type State string

// The states.
const (
	Unknown  State = "unknown"
	None     State = "none"
	Current  State = "current"
	Outdated State = "outdated" // it should be replaced
)

// Backup describes the newest backup of which a candidate tells.
type Backup struct {
	State State        `json:"state"`
	Time  time.Time    `json:"time,omitzero"` // by the clock of Node
	Node  cluster.Name `json:"node,omitempty"`
	Newer []KeyKind    `json:"newer,omitempty"` // what the backup lacks
	// AuthorityChanges counts the maps since the backup that a restore must verify one by one.
	AuthorityChanges int            `json:"authority_changes,omitempty"`
	UnknownOn        []cluster.Name `json:"unknown_on,omitempty"` // candidates that may have made a later one
}

// KeyKind is something whose change outdates a backup.
type KeyKind string

// The kinds.
const (
	KindClusterCA   KeyKind = "cluster-ca"
	KindServiceCA   KeyKind = "service-ca"
	KindSecret      KeyKind = "secret"
	KindRecoveryKey KeyKind = "recovery-key"
)

// EmergencyKey names the nodes that are not known to have an emergency key.
type EmergencyKey struct {
	MissingOn []cluster.Name `json:"missing_on"`
	UnknownOn []cluster.Name `json:"unknown_on"`
	// PersonalOn has the nodes on which only keys of administrators work without Rolekey.
	PersonalOn []cluster.Name `json:"personal_on,omitempty"`
}

// RecoveryKey says who can open the recovery key.
type RecoveryKey struct {
	State      State       `json:"state"`
	Recipients []Recipient `json:"recipients,omitempty"`
}

// Recipient is a key to which the recovery key is encrypted.
type Recipient struct {
	Fingerprint string `json:"fingerprint,omitempty"`
	Person      string `json:"person,omitempty"` // the administrator who has the key, or had it
	Revoked     bool   `json:"revoked"`
}

// HidePeople returns the report without names and keys of people.
func (r Report) HidePeople() Report {
	public := r
	public.RecoveryKey.Recipients = nil
	public.Notices = finding.List{}
	for _, k := range r.RecoveryKey.Recipients {
		public.RecoveryKey.Recipients = append(public.RecoveryKey.Recipients, Recipient{Revoked: k.Revoked})
	}
	for _, f := range r.Notices {
		f.Subjects = finding.About(finding.KindNode, f.ListNames(finding.KindNode)...)
		public.Notices = append(public.Notices, f)
	}
	return public
}
