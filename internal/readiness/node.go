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

// NotePath is a path on masterd's unix socket: POST BackupNote. The command that has stored a backup
// returns the note that came with it, so a backup that did not reach its file is not noted.
const NotePath = "/local/v1/backup-note"

// MaxNote limits a stored BackupNote, in bytes, so that it fits into an acknowledgement. That is enough
// for 1400 secrets; with more, the last backup may be unknown.
const MaxNote = 16 << 10

// Node is what a node tells candidates. A member is zero if the node does not know, or runs a release
// before 0.5.0.
type Node struct {
	HasEmergencyKey *bool       `json:"has_emergency_key,omitempty"`
	Backup          *BackupNote `json:"backup,omitempty"` // zero: the candidate has noted none
	// Account is where people log in: "root", or the name of a shared account. Read it with GetAccount.
	Account string `json:"account,omitempty"`
	// EmergencyKeys has the fingerprints of the keys for which HasEmergencyKey is true, those of
	// administrators last. Releases before 0.7.0 do not send it.
	EmergencyKeys *[]string `json:"emergency_keys,omitempty"`
}

// MaxEmergencyKeys is the length at which Node.EmergencyKeys is cut.
const MaxEmergencyKeys = 16

var accountName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]{0,63}$`) })

// IsAccountName reports whether a name is safe in a command line and in ssh's configuration.
func IsAccountName(name string) bool { return accountName().MatchString(name) }

// GetAccount returns the account that the node has named, or "" if that is no valid name.
func (n Node) GetAccount() string {
	if !IsAccountName(n.Account) {
		return ""
	}
	return n.Account
}

// GetAccountOrRoot returns the account for advice, which assumes root if the node names none.
func (n Node) GetAccountOrRoot() string { return cmp.Or(n.GetAccount(), "root") }

// BackupNote describes a backup. It has no secret.
type BackupNote struct {
	Time    time.Time       `json:"time,omitzero"`
	Version cluster.Version `json:"version,omitzero"` // of its newest map
	Index   uint64          `json:"index,omitempty"`  // in raft's log
	// Keys has the first KeyIDSize bytes of a digest for each CA, each secret and the recovery key.
	Keys []byte `json:"keys,omitempty"`
}

// KeyIDSize is the size of each entry in BackupNote.Keys.
const KeyIDSize = 8

// ReadNote returns Node.Backup from a candidate's file.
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

// IsValid reports whether the note describes a backup, and can be encoded again.
func (n *BackupNote) IsValid() bool {
	_, err := n.Time.UTC().MarshalText()
	return err == nil && !n.Time.IsZero() && !n.Version.IsZero() && len(n.Keys) <= MaxNote
}
