package rpc

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
)

// AccessReport is the reply to MethodAccess. It lists the ways into a node's root account that the node
// has found and that the map does not control. From these reports, the master computes what access
// remains after a revocation.
type AccessReport struct {
	// Version identifies the map that was in force when the report was made.
	Version  cluster.Version `json:"version"`
	RootKeys RootKeysReply   `json:"root_keys"`
	Logins   LoginsReport    `json:"logins"`
	Denied   []Denial        `json:"denied,omitempty"`

	// Search is the result of looking for keys outside root's key files.
	Search *KeySearch `json:"search,omitempty"`

	// HasKeyLogins is true if MethodKeyLogins has something to report. A node without a journal never
	// sets it.
	HasKeyLogins bool `json:"has_key_logins,omitempty"`
}

// ListUnexplainedOffers returns the keys that sshd accepted in a test, but that appear in none of the
// key file lines in r.RootKeys. The options of a line are ignored: sshd accepts a key even if the key's
// line only prints a message.
func (r *AccessReport) ListUnexplainedOffers() (list []KeyOffer) {
	if r.Search == nil {
		return nil
	}
	for _, o := range r.Search.Offers {
		if o.AcceptedBy != "" && !slices.ContainsFunc(r.RootKeys.Keys, func(k RootKey) bool { return k.Key.Fingerprint() == o.Key }) {
			list = append(list, o)
		}
	}
	return list
}

// MayHavePanes reports whether the session has left a tmux server running, in which other users may
// have opened panes. It checks both l.HasPanes and the process names, because a node sets HasPanes only
// if the panes run in separate systemd scopes.
func (l Leftover) MayHavePanes() bool {
	return l.HasPanes || slices.ContainsFunc(l.Processes, func(p LeftoverProcess) bool { return strings.HasPrefix(p.Name, "tmux") })
}

// MaxAccountKeys is the largest number of items in KeySearch.Accounts.
const MaxAccountKeys = 500

// KeySearch is the result of a node's search for SSH keys of people and nodes in places other than
// root's key files. The node tests keys against its sshd, and searches the other local accounts.
type KeySearch struct {
	// Offers holds the results of testing revoked keys against sshd. The keys of the people who most
	// recently lost access to this node come first, followed by the keys of former candidates.
	//
	// Candidates' keys are restricted to certain source addresses with from=. So sshd may refuse such a
	// key in the test, and still accept it from another address.
	Offers []KeyOffer `json:"offers,omitempty"`

	// Accounts lists the keys found for accounts other than root, with revoked keys first.
	Accounts []AccountKey `json:"accounts,omitempty"`

	// Truncated is true if keys are missing from Accounts because it is full. LacksValid is true if
	// one of the missing keys is in the request's SoughtKeys.Valid.
	Truncated  bool `json:"truncated,omitempty"`
	LacksValid bool `json:"lacks_valid,omitempty"`

	// Notes are human-readable descriptions of what was not tested or searched.
	Notes []string `json:"notes,omitempty"`

	// Unchecked lists the checks that produced no result.
	Unchecked []fault.Unchecked `json:"unchecked,omitempty"`
}

// KeyOffer is the result of testing whether sshd would accept a public key for root's account. The node
// offers the key to each of sshd's listeners.
type KeyOffer struct {
	Key string `json:"key"` // SHA256 fingerprint

	// AcceptedBy identifies an sshd listener that would accept the key. It is empty if none was found.
	AcceptedBy string `json:"accepted_by,omitempty"`

	// Refused is true if every sshd listener that the node can reach refused the key. It stays false if
	// a listener also refused a valid key; see Inconclusive. The test does not cover logins from other
	// addresses, or logins with a certificate.
	Refused bool `json:"refused,omitempty"`

	// Inconclusive is true if all sshd listeners refused the key, but one of them also refuses a valid
	// key, so that the refusal proves nothing. Repeating the test would not help.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// AccountKey is an SSH key that gives access to a local account. It was either found in one of the
// account's key files, or used by an open connection to the account.
type AccountKey struct {
	Account string `json:"account"`
	Key     string `json:"key"` // SHA256 fingerprint
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"`
	PID     int    `json:"pid,omitempty"` // PID of the sshd process that serves the connection

	// Privilege explains, in human-readable form, why the account is known or assumed to be able to
	// become root. It is empty if the node read all of the account's rights and found no way to become
	// root.
	Privilege string `json:"privilege,omitempty"`
}

// Describe returns a sentence about where the key was found. It includes text that the node supplied,
// so it may contain unprintable characters.
func (k AccountKey) Describe() string {
	text := fmt.Sprintf("the account %.64s has the key in line %d of %.200s", k.Account, k.Line, k.File)
	if k.File == "" {
		text = fmt.Sprintf("the account %.64s has a connection with the key (process %d)", k.Account, k.PID)
	}
	if k.Privilege != "" {
		text += fmt.Sprintf(", and can become root (%.64s)", k.Privilege)
	}
	return text
}
