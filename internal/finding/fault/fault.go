// Package fault defines how a node tells the master what is wrong: a code and bounded facts. A node
// may be hostile, so a fault has no severity, subject, expiry or command. The master adds these when
// it makes a finding.
package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/safetext"
)

// Code names a kind of fault. rpc/README.rst lists the codes.
type Code string

// The codes in the acknowledgement of a map.
const (
	NotApplied    Code = "not-applied" // key files, sessions or masterd do not follow the map
	Unfinished    Code = "unfinished"  // the node is still applying the map
	MapUnsaved    Code = "map-unsaved"
	ChainUnsaved  Code = "chain-unsaved"
	RosterUnsaved Code = "roster-unsaved"
	NotDerived    Code = "not-derived"  // files for other programs do not follow the map
	SSHDRefuses   Code = "sshd-refuses" // sshd accepts fewer keys than it should
	SSHDSetup     Code = "sshd-setup"   // noded cannot configure sshd as the cluster wants
	SSHDTrial     Code = "sshd-trial"   // noded is still testing whether sshd asks it for keys
)

// The codes about the settings of a machine.
const (
	UnusedAccount Code = "unused-account" // noded keeps another account than noded.toml means
	JournalOnly   Code = "journal-only"   // only the journal tells the keys of sessions; it is sent as a note
)

// The codes of a login that fails.
const (
	Unreachable    Code = "unreachable" // no sshd answers, for example because of a firewall
	UnknownHostKey Code = "unknown-host-key"
	LoginRefused   Code = "login-refused"
	NoCommand      Code = "no-command" // root can log in, but commands do not run
	TooSlow        Code = "too-slow"
	Blocked        Code = "blocked" // sshd closes the connections of this client for a while
	// NoCommonAlgorithm says that no key exchange, cipher or MAC was agreed, so the login was not tested.
	NoCommonAlgorithm Code = "no-common-algorithm"
)

// The codes about files.
const (
	KeyFile      Code = "key-file"      // noded cannot maintain a file of authorized keys
	UnusedFile   Code = "unused-file"   // the key file that noded.toml names has no effect
	NoPlainFile  Code = "no-plain-file" // AuthorizedKeysFile has only patterns
	WrongMode    Code = "wrong-mode"    // or the wrong owner
	SymbolicLink Code = "symbolic-link"
)

// Fault is one thing that is wrong on a node.
type Fault struct {
	Code    Code   `json:"code"`
	Text    string `json:"text"`              // for people; no program decides by it
	Setting string `json:"setting,omitempty"` // the keyword of sshd_config that causes it
	Place   string `json:"place,omitempty"`   // of the setting, as FILE:LINE
	// KeyType and KeyBits describe a key that sshd would accept. 0 bits: the type's usual size.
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

// FormatKeyChange returns the command that gives the cluster the keys that the fault proposes. It
// returns "" if the fault proposes none, or an unknown kind.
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

// Limits of a list and its facts.
const (
	maxFaults = 64
	maxText   = 1500 // bytes; an error may end with a hint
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

// LimitSize returns the first faults, with facts of limited length.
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

// WeakensMap reports whether a node with these faults may accept what its map has revoked. An
// unknown code counts as such a fault.
func (l List) WeakensMap() bool {
	return len(l.OmitCode(MapUnsaved, ChainUnsaved, RosterUnsaved, NotDerived, SSHDRefuses, SSHDSetup, SSHDTrial)) > 0
}

// SelectUnsaved returns the faults that say why data is not on the node's disk.
func (l List) SelectUnsaved() List { return l.SelectCode(MapUnsaved, ChainUnsaved, RosterUnsaved) }

// HasCode reports whether a fault has one of the codes.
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

// JoinTexts returns the texts as one.
func (l List) JoinTexts() string { return strings.Join(l.ListTexts(), "; ") }
