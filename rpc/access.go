package rpc

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/unchecked"
)

// AccessReport answers MethodAccess: what a node knows of ways into root's account that the
// map does not control. The master computes the list of remaining access from these reports.
type AccessReport struct {
	// Version identifies the map that was in force when the report was made.
	Version  cluster.Version `json:"version"`
	RootKeys RootKeysReply   `json:"root_keys"`
	Logins   LoginsReport    `json:"logins"`
	Denied   []Denial        `json:"denied,omitempty"`
	// Search is nil if the node runs release 0.3.0.
	Search *KeySearch `json:"search,omitempty"`
}

// ListUnexplainedOffers returns the keys that sshd accepts although RootKeys has no line with them.
// sshd also accepts a key whose line only prints a message.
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

// MayHavePanes reports whether a session has left a tmux server, in which anybody can open a pane. A node
// sets HasPanes only if systemd has moved the panes into scopes of their own.
func (l Leftover) MayHavePanes() bool {
	return l.HasPanes || slices.ContainsFunc(l.Processes, func(p LeftoverProcess) bool { return strings.HasPrefix(p.Name, "tmux") })
}

// SearchAgain is the argument of MethodAccess that makes a node repeat its KeySearch. Without it, the
// node may report the result of its last search for the same keys.
const SearchAgain = "again"

// MaxAccountKeys is the largest number of items in KeySearch.Accounts.
const MaxAccountKeys = 500

// KeySearch is where a node has found the keys of people and nodes, apart from root's key files.
type KeySearch struct {
	// Offers has sshd's answers about the latest keys that people have lost on this node, and then about
	// those of former candidates. Nodes' lines have from=, so the refusal of a node's key proves nothing.
	Offers []KeyOffer `json:"offers,omitempty"`
	// Accounts has keys of other accounts than root's. The lost ones come first.
	Accounts []AccountKey `json:"accounts,omitempty"`
	// Notes say, for people, what was not asked or searched.
	Notes []string `json:"notes,omitempty"`
	// NodeKeys says that the search covered the keys of nodes. Releases up to 0.4.0 look only for people's.
	NodeKeys bool `json:"node_keys,omitempty"`
	// Unchecked has the checks that gave no answer. Releases up to 0.4.0 report only Notes.
	Unchecked []unchecked.Check `json:"unchecked,omitempty"`
}

// KeyOffer is the result of offering a public key to all listeners of sshd, for root's account.
type KeyOffer struct {
	Key string `json:"key"` // SHA256 fingerprint
	// AcceptedBy names a listener that would accept the key.
	AcceptedBy string `json:"accepted_by,omitempty"`
	// Refused says that all listeners that the node can reach have refused it, and none a valid key.
	// That proves nothing about logins from other addresses, or with a certificate.
	Refused bool `json:"refused,omitempty"`
	// Inconclusive says that all listeners have refused it, but that one of them refuses a valid key, too.
	// Another offer would prove no more. Releases up to 0.7.0 never set it.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// AccountKey is a key in a key file of a local account, or that of an open connection to it.
type AccountKey struct {
	Account string `json:"account"`
	Key     string `json:"key"` // SHA256 fingerprint
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"`
	PID     int    `json:"pid,omitempty"` // of the sshd process that serves the connection
	// Privilege says, for people, why the account can become root, or is assumed to.
	// Empty: its rights were read in full, and nothing shows that it can.
	Privilege string `json:"privilege,omitempty"`
}

// Describe says where the key is. The text is the node's, and may not be printable.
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
