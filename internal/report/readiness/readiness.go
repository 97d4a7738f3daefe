// Package readiness describes how well a cluster is prepared for an emergency, and whether a daemon
// would survive a restart. Nodes and the master report with its types. Package masterd/health computes
// the Report.
package readiness

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// CodeRecipientsUnknown is the finding code used when it is not known who can decrypt the recovery key.
const CodeRecipientsUnknown finding.Code = "recovery-recipients-unknown"

// Report is the section of the cluster status that describes how well the cluster is prepared for an
// emergency.
type Report struct {
	Backup       Backup        `json:"backup"`
	EmergencyKey *EmergencyKey `json:"emergency_key,omitempty"` // nil if the cluster does not manage SSH
	Voters       int           `json:"voters"`
	RecoveryKey  RecoveryKey   `json:"recovery_key"`
	Notices      finding.List  `json:"notices"`
}

// State indicates whether the last backup, or the recovery key, exists and is up to date.
type State string

// The possible states of a backup or of the recovery key.
const (
	Unknown  State = "unknown"
	None     State = "none"
	Current  State = "current"
	Outdated State = "outdated" // exists, but should be replaced
)

// Backup describes the newest backup that any master candidate has reported.
type Backup struct {
	State State        `json:"state"`
	Time  time.Time    `json:"time,omitzero"` // creation time, according to the clock of Node
	Node  cluster.Name `json:"node,omitempty"`
	Newer []KeyKind    `json:"newer,omitempty"` // kinds of keys that have changed since the backup

	// SignerChanges is the number of maps since the backup that changed the map's signing authority,
	// such as the set of voters. A restore must verify these maps one by one.
	SignerChanges int `json:"authority_changes,omitempty"`

	// UnknownOn lists the candidates whose last backup is unknown. They may have made a more recent
	// backup.
	UnknownOn []cluster.Name `json:"unknown_on,omitempty"`
}

// KeyKind is a category of key material. A backup becomes outdated when such material changes.
type KeyKind string

// The kinds of key material in a backup.
const (
	KindClusterCA   KeyKind = "cluster-ca"
	KindServiceCA   KeyKind = "service-ca"
	KindSecret      KeyKind = "secret"
	KindRecoveryKey KeyKind = "recovery-key"

	// KindRevocation stands for all keys and other access in the backup that have been revoked since.
	KindRevocation KeyKind = "revocation"
)

// EmergencyKey lists the nodes that are not known to have an emergency key, an SSH key that works
// without Rolekey.
type EmergencyKey struct {
	MissingOn []cluster.Name `json:"missing_on"`
	UnknownOn []cluster.Name `json:"unknown_on"`
	// PersonalOn lists the nodes on which the only SSH keys that work without Rolekey are
	// administrators' personal keys.
	PersonalOn []cluster.Name `json:"personal_on,omitempty"`
}

// RecoveryKey describes the state of the cluster's recovery key and who can decrypt it.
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

// HidePeople returns a copy of the report from which people's names and key fingerprints are removed.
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
