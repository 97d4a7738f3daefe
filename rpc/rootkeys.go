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

// RootKeysReply lists the keys that open root's account on a node although Rolekey did not
// write them. No map revokes them.
type RootKeysReply struct {
	Keys     []RootKey `json:"keys"`
	Problems []string  `json:"problems,omitempty"` // for people: why the list may be incomplete
	// Sessions says why sshd does not tell by which keys sessions were made. Then the node
	// cannot end those of a person. Empty: sshd tells it.
	Sessions string `json:"sessions,omitempty"`
	// Truncated says that Keys was cut at MaxRootKeys, with a problem that says so. Lines with
	// keys that a map of this node has listed come first.
	Truncated bool `json:"truncated,omitempty"`
	// Shared lists the files with the cluster's lines that another node writes too.
	Shared []SharedFile `json:"shared,omitempty"`
	// Sources names, for people, the settings by which sshd accepts keys that no file lists,
	// such as an AuthorizedKeysCommand of the site. They are no evidence that a key works.
	Sources []string `json:"sources,omitempty"`
	// OtherKeys says that an AuthorizedKeysCommand, TrustedUserCAKeys, a line with cert-authority or an
	// sshd with an unknown configuration is among them.
	OtherKeys bool `json:"other_keys,omitempty"`
	// SourcesDigest changes with these settings, also with the arguments that Sources leaves out.
	SourcesDigest cluster.Digest `json:"sources_digest,omitzero"`
	// NoLogin says, for people, why sshd lets root in with no key at all. Empty: it may let root in.
	NoLogin string `json:"no_login,omitempty"`
	// Private lists the private keys in root's folder .ssh by their public halves. Only a node that
	// is or has been in a scope reports them, and only for MethodRootKeys.
	Private []KeyCopy `json:"private,omitempty"`
}

// SharedFile is a key file that several nodes write. Each writes what its own map says, so a
// revoked key works on all of them until all of them have the map that revokes it.
type SharedFile struct {
	File string `json:"file"`
	// Nodes are the other nodes that write it. They need not be members any more.
	Nodes []cluster.NodeID `json:"nodes"`
}

// RootKey is a key in a file that sshd reads for root.
type RootKey struct {
	Key     cluster.SSHKey `json:"key"`
	File    string         `json:"file"`
	Line    int            `json:"line"` // from 1
	Comment string         `json:"comment,omitempty"`
	Options []string       `json:"options,omitempty"` // names of the options before the key, such as command
	// From has the only addresses that the line admits. Empty: it may admit any.
	From []netip.Addr `json:"from,omitempty"`
	// Refuses says that the options give the key no access, as in the line that cloud-init
	// writes for disable_root.
	Refuses bool `json:"refuses,omitempty"`
	First   bool `json:"first,omitempty"` // sshd reads the line before those of the cluster
	// Expires is the line's expiry-time; zero if it has none. Lines that have expired are not listed.
	Expires time.Time `json:"expires,omitzero"`
	// Skipped says, for people, why MethodDisableLines would leave the line. Empty: it would
	// comment it out once the key is revoked, unless that is the node's last working key.
	Skipped string `json:"skipped,omitempty"`
}

// ForcesCommand reports whether the line runs a command of its own instead of a shell.
func (k RootKey) ForcesCommand() bool { return slices.Contains(k.Options, "command") }

// HidesShell reports whether sshd uses this line instead of the cluster's line with the same
// key, so that the key opens no shell. sshd skips a line with from= for other places.
func (k RootKey) HidesShell() bool {
	return k.First && k.ForcesCommand() && !slices.Contains(k.Options, "from") && !slices.Contains(k.Options, "cert-authority")
}
