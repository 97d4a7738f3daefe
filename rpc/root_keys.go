package rpc

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// MaxRootKeys is the largest number of keys in a RootKeysReply.
const MaxRootKeys = 500

// MaxFromAddresses is the largest number of addresses in RootKey.From.
const MaxFromAddresses = 16

// MaxPrivateKeys is the largest number of private keys in a RootKeysReply.
const MaxPrivateKeys = 64

// RootKeysReply lists the SSH keys that give access to root's account on a node through lines that
// Rolekey did not write. The map cannot revoke these keys.
type RootKeysReply struct {
	Keys     []RootKey `json:"keys"`
	Problems []string  `json:"problems,omitempty"` // human-readable reasons why the list may be incomplete

	// Sessions explains why sshd does not report which key each session logged in with. The node then
	// cannot terminate a particular person's sessions. It is empty if sshd does report the keys.
	Sessions string `json:"sessions,omitempty"`

	// Truncated is true if Keys was cut off at MaxRootKeys. The request's SoughtKeys are listed first, and
	// then the keys that have appeared in one of this node's maps. If the request had no SoughtKeys,
	// Problems mentions the truncation, too.
	Truncated bool `json:"truncated,omitempty"`

	// The next two fields are set only if the request had SoughtKeys.
	Omitted    int  `json:"omitted,omitempty"`     // number of lines that the truncation has left out
	LacksValid bool `json:"lacks_valid,omitempty"` // whether one of those lines has a key of SoughtKeys.Valid

	// Shared lists the authorized keys files that are written both by this node and by another node.
	Shared []SharedFile `json:"shared,omitempty"`

	// Sources is a human-readable list of the settings through which sshd can accept keys that are in
	// no key file, such as the site's own AuthorizedKeysCommand. An entry does not prove that any
	// particular key works.
	Sources []string `json:"sources,omitempty"`

	// OtherKeys is true if Sources includes an AuthorizedKeysCommand, TrustedUserCAKeys, a
	// cert-authority line, or an sshd whose configuration is unknown.
	OtherKeys bool `json:"other_keys,omitempty"`

	// SourcesDigest is a hash of the settings in Sources, for detecting changes. It also covers the
	// arguments that Sources omits.
	SourcesDigest cluster.Digest `json:"sources_digest,omitzero"`

	// NoLogin is a human-readable reason why sshd refuses root's logins whatever the key. It is empty
	// if sshd may allow them.
	NoLogin string `json:"no_login,omitempty"`

	// Private lists the private key files in root's .ssh directory, each identified by its public key.
	// It is set only in replies to MethodRootKeys. Also, a node sets it only if a person with access to
	// just some nodes can, or once could, log in there.
	Private []KeyCopy `json:"private,omitempty"`

	// PrivateTruncated is true if Private may be incomplete because of the number of files or keys.
	PrivateTruncated bool `json:"private_truncated,omitempty"`
}

// SharedFile is an authorized keys file that several nodes write. Each node writes the keys of its own
// map, so a revoked key works on all of these nodes until every one has the map that revokes it.
type SharedFile struct {
	File string `json:"file"`

	// Nodes lists the other nodes that write the file. They may have left the cluster since.
	Nodes []cluster.NodeID `json:"nodes"`
}

// RootKey is a key in a file that sshd reads for root.
type RootKey struct {
	Key     cluster.SSHKey `json:"key"`
	File    string         `json:"file"`
	Line    int            `json:"line"` // line number, starting at 1
	Comment string         `json:"comment,omitempty"`
	Options []string       `json:"options,omitempty"` // names of the options before the key, such as command

	// From lists the source addresses to which the line's from= option restricts the key. If it is
	// empty, the key may work from any address.
	From []netip.Addr `json:"from,omitempty"`

	// Refuses says that the options give the key no access, as in the line that cloud-init
	// writes for disable_root.
	Refuses bool `json:"refuses,omitempty"`
	First   bool `json:"first,omitempty"` // whether sshd reads this line before the lines that Rolekey wrote

	// Expires is the line's expiry-time; zero if it has none. Lines that have expired are not listed.
	Expires time.Time `json:"expires,omitzero"`

	// Skipped is a human-readable reason why MethodDisableLines would leave this line unchanged. If
	// Skipped is empty, that method would comment the line out once the key is revoked. The node's last
	// working key is kept even then.
	Skipped string `json:"skipped,omitempty"`
}

// ForcesCommand reports whether the line has a command= option, which runs a fixed command instead of a
// shell.
func (k RootKey) ForcesCommand() bool { return slices.Contains(k.Options, "command") }

// HidesShell reports whether this line forces a command and takes precedence over Rolekey's line for
// the same key, so that the key gives no shell. A line with from= does not count, because sshd skips it
// for other source addresses.
func (k RootKey) HidesShell() bool {
	return k.First && k.ForcesCommand() && !slices.Contains(k.Options, "from") && !slices.Contains(k.Options, "cert-authority")
}
