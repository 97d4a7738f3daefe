// Package fault defines how a node reports to the master that something is wrong, or that a check was
// inconclusive. A fault is a code plus a few facts of limited size. A node may be hostile, so a fault
// has no severity, subject, expiry or command. The master adds these when it turns the fault into a
// finding.
package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/safetext"
)

// Code identifies a kind of fault. rpc/README.rst lists the codes.
type Code string

// Fault codes that a node can report when it acknowledges a new map.
const (
	NotApplied    Code = "not-applied" // the map could not be applied to key files, SSH sessions or masterd
	Unfinished    Code = "unfinished"  // the node is still applying the map
	MapUnsaved    Code = "map-unsaved"
	ChainUnsaved  Code = "chain-unsaved"
	RosterUnsaved Code = "roster-unsaved"
	NotDerived    Code = "not-derived"  // files generated for other programs do not match the map
	SSHDRefuses   Code = "sshd-refuses" // sshd accepts fewer keys than it should
	SSHDSetup     Code = "sshd-setup"   // noded cannot configure sshd as the cluster's settings require
	SSHDTrial     Code = "sshd-trial"   // noded is still testing whether sshd queries noded for authorized keys
)

// Fault codes for problems with a machine's configuration.
const (
	UnusedAccount Code = "unused-account" // noded manages a different account than noded.toml selects
	JournalOnly   Code = "journal-only"   // only the journal shows which key a session used; sent as a mere note
)

// Fault codes for failed SSH logins.
const (
	Unreachable    Code = "unreachable" // no sshd answers, for example because of a firewall
	UnknownHostKey Code = "unknown-host-key"
	LoginRefused   Code = "login-refused"
	NoCommand      Code = "no-command" // root can log in, but commands do not run
	TooSlow        Code = "too-slow"
	Blocked        Code = "blocked" // sshd is temporarily dropping this client's connections
	// NoCommonAlgorithm means that client and server have no key exchange, cipher or MAC in common, so
	// the login could not be tested.
	NoCommonAlgorithm Code = "no-common-algorithm"
)

// Fault codes for problems with files.
const (
	KeyFile      Code = "key-file"      // noded cannot maintain a file of authorized keys
	UnusedFile   Code = "unused-file"   // the key file configured in noded.toml has no effect
	NoPlainFile  Code = "no-plain-file" // sshd's AuthorizedKeysFile setting lists only wildcard patterns
	WrongMode    Code = "wrong-mode"    // a file has the wrong mode or owner
	SymbolicLink Code = "symbolic-link"
)

// Fault is one thing that is wrong on a node.
type Fault struct {
	Code    Code   `json:"code"`
	Text    string `json:"text"`              // human-readable; programs must not depend on the wording
	Setting string `json:"setting,omitempty"` // the sshd_config keyword that causes the fault
	Place   string `json:"place,omitempty"`   // where Setting is configured, as FILE:LINE
	// KeyType and KeyBits suggest a kind of key that sshd would accept. If KeyBits is 0, the type's
	// default size is meant.
	KeyType string `json:"key_type,omitempty"`
	KeyBits int    `json:"key_bits,omitempty"`
}

// Error lets a function return a fault as an error.
func (f Fault) Error() string { return f.Text }

// HasCode reports whether an error is a fault with this code.
func HasCode(err error, code Code) bool {
	f, ok := errors.AsType[Fault](err)
	return ok && f.Code == code
}

// FormatKeyChange returns the command that switches the cluster's SSH keys to the type and size that f
// suggests. It returns "" if f has no suggestion, or if the type or size is invalid.
func (f Fault) FormatKeyChange() string {
	command := "gnt-cluster modify --ssh-key-type=" + f.KeyType
	switch {
	case !slices.Contains([]string{"ed25519", "ecdsa", "rsa"}, f.KeyType):
		return ""
	case f.KeyBits == 0:
		return command
	case f.KeyBits < minKeyBits || f.KeyBits > maxKeyBits:
		return ""
	}
	return fmt.Sprint(command, " --ssh-key-bits=", f.KeyBits)
}

// Limits on the number of faults in a List, and on the fields of each fault.
const (
	maxFaults = 64
	maxText   = 1500 // bytes of Text; large enough for an error that ends with a hint
	maxPlace  = 300
	maxWord   = 40

	minKeyBits, maxKeyBits = 256, 8192
)

// List is a list of faults.
type List []Fault

// MakeList returns one fault for each text.
func MakeList(code Code, texts ...string) (l List) {
	for _, text := range texts {
		l = append(l, Fault{Code: code, Text: text})
	}
	return l
}

// LimitSize returns a copy of l with at most maxFaults faults, whose text fields are truncated to their
// limits.
func (l List) LimitSize() List {
	l = slices.Clone(l[:min(len(l), maxFaults)])
	for i := range l {
		f := &l[i]
		f.Text = safetext.Shorten(strings.ReplaceAll(f.Text, "\n", "; "), maxText)
		f.Place = safetext.Shorten(f.Place, maxPlace)
		f.Code = Code(safetext.Shorten(string(f.Code), maxWord))
		f.Setting = safetext.Shorten(f.Setting,
			maxWord)
		f.KeyType = safetext.Shorten(f.KeyType, maxWord)
	}
	return l
}

// WeakensMap reports whether a node with these faults may still accept credentials that its map has
// revoked. To be safe, it returns true for unknown codes.
func (l List) WeakensMap() bool {
	return len(l.OmitCode(MapUnsaved, ChainUnsaved, RosterUnsaved, NotDerived, SSHDRefuses, SSHDSetup, SSHDTrial)) > 0
}

// SelectUnsaved returns the faults about a map, map chain or roster that the node could not save to
// disk.
func (l List) SelectUnsaved() List { return l.SelectCode(MapUnsaved, ChainUnsaved, RosterUnsaved) }

// HasCode reports whether any fault in l has one of the codes.
func (l List) HasCode(codes ...Code) bool { return len(l.SelectCode(codes...)) > 0 }

// SelectCode returns the faults that have one of the codes.
func (l List) SelectCode(codes ...Code) List {
	return slices.DeleteFunc(slices.Clone(l), func(f Fault) bool { return !slices.Contains(codes, f.Code) })
}

// OmitCode returns the faults that have none of the codes.
func (l List) OmitCode(codes ...Code) List {
	return slices.DeleteFunc(slices.Clone(l), func(f Fault) bool { return slices.Contains(codes, f.Code) })
}

// ListTexts returns the text of each fault.
func (l List) ListTexts() (texts []string) {
	for _, f := range l {
		texts = append(texts, f.Text)
	}
	return texts
}

// JoinTexts returns the texts of all faults, separated by semicolons.
func (l List) JoinTexts() string { return strings.Join(l.ListTexts(), "; ") }
