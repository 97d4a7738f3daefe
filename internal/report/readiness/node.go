package readiness

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"regexp"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// NotePath is the URL path on masterd's Unix socket for recording a completed backup. The backup
// command receives a BackupNote along with the backup, and POSTs the note back after storing the backup
// file. A backup that was never written is therefore not recorded.
const NotePath = "/local/v1/backup-note"

// MaxNote is the maximum size in bytes of a stored BackupNote, chosen so that the note fits into a
// node's acknowledgement to the master. It is enough for 1400 secrets. If the cluster has more, the
// last backup may be reported as unknown.
const MaxNote = 16 << 10

// Node holds the facts that a node reports to master candidates about its readiness for an emergency. A
// field is zero if the node does not know the value.
type Node struct {
	HasEmergencyKey *bool       `json:"has_emergency_key,omitempty"`
	Backup          *BackupNote `json:"backup,omitempty"` // last backup; an empty note if none is recorded

	// Account is the account in which administrators log in: "root" or the name of a shared account.
	// Read it with GetAccount, which validates it.
	Account string `json:"account,omitempty"`

	// EmergencyKeys lists the fingerprints of the node's emergency SSH keys, the keys that make
	// HasEmergencyKey true. Keys that belong to administrators come last.
	EmergencyKeys *[]string `json:"emergency_keys,omitempty"`

	// UnsureKeys lists the fingerprints of the keys for which the node cannot tell whether they open it.
	// If the node has only such keys, HasEmergencyKey and EmergencyKeys are nil.
	UnsureKeys *[]string `json:"unsure_keys,omitempty"`

	// Obstacle is one reason why a key does not count as an emergency key, or nil.
	Obstacle *Obstacle `json:"obstacle,omitempty"`

	// MachineKeys lists the fingerprints of the keys that may open the node, but are no emergency keys
	// because machines hold them.
	MachineKeys *[]string `json:"machine_keys,omitempty"`
}

// MaxEmergencyKeys is the maximum number of fingerprints in Node.EmergencyKeys, and in
// Node.UnsureKeys. Longer lists are truncated.
const MaxEmergencyKeys = 16

// ListPossibleKeys returns the fingerprints in n.EmergencyKeys, n.UnsureKeys and n.MachineKeys, at most
// MaxEmergencyKeys of each.
func (n Node) ListPossibleKeys() (list []string) {
	for _, keys := range []*[]string{n.EmergencyKeys, n.UnsureKeys, n.MachineKeys} {
		if keys != nil {
			list = append(list, (*keys)[:min(len(*keys), MaxEmergencyKeys)]...)
		}
	}
	return list
}

var accountName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]{0,63}$`) })

// IsAccountName reports whether a name is safe in a command line and in ssh's configuration.
func IsAccountName(name string) bool { return accountName().MatchString(name) }

// GetAccount returns the login account that the node reported, or "" if it is not a valid account name.
func (n Node) GetAccount() string {
	if !IsAccountName(n.Account) {
		return ""
	}
	return n.Account
}

// GetAccountOrRoot is like GetAccount, but returns "root" if the node reported no valid account. It is
// meant for advice shown to users.
func (n Node) GetAccountOrRoot() string { return cmp.Or(n.GetAccount(), "root") }

// BackupNote holds the metadata of a backup. It contains nothing secret.
type BackupNote struct {
	Time    time.Time       `json:"time,omitzero"`
	Version cluster.Version `json:"version,omitzero"` // version of the newest candidate map in the backup
	Index   uint64          `json:"index,omitempty"`  // raft log index of the backed-up state

	// Keys identifies the key material in the backup. Each CA, each secret and the recovery key
	// contribute one digest. The digests are truncated to KeyIDSize bytes and concatenated.
	Keys []byte `json:"keys,omitempty"`
}

// KeyIDSize is the size of each entry in BackupNote.Keys.
const KeyIDSize = 8

// ReadNote reads a candidate's record of its last backup from the file at path, for use as Node.Backup.
// It returns an empty note if the file does not exist, and nil if the file is unreadable or invalid.
func ReadNote(path string) *BackupNote {
	var note BackupNote
	text, err := atomicfile.ReadPlain(path, MaxNote)
	if errors.Is(err, fs.ErrNotExist) {
		return &note
	}
	if err != nil || json.Unmarshal(text, &note) != nil || !note.IsValid() {
		return nil
	}
	note.Time = note.Time.UTC()
	return &note
}

// IsValid reports whether the note has a time and a map version, is not oversized, and can be
// re-encoded as JSON.
func (n *BackupNote) IsValid() bool {
	_, err := n.Time.UTC().MarshalText()
	return err == nil && !n.Time.IsZero() && !n.Version.IsZero() && len(n.Keys) <= MaxNote
}
