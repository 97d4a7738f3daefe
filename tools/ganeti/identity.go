package ganeti

import (
	"fmt"
	"path"
	"slices"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Identity describes a machine key: an SSH key pair on a node that root's ssh offers by default.
type Identity struct {
	Key  cluster.SSHKey `json:"key"`
	File string         `json:"file"`

	// Authority is the fingerprint of the SSH CA that signed this key's certificate. It is empty if the
	// key has no certificate.
	Authority string `json:"authority,omitempty"`

	// Signature is the key's signature over the message from FormatClaim, in SSH wire format. It proves
	// that the node has the private key. It is nil for a key with a passphrase.
	Signature []byte `json:"signature,omitempty"`
}

// FormatClaim returns the message that a node signs to prove that it has a private key. An SSH login
// never signs a message of this form. The message identifies the node by name, because the machine may
// not be in a Rolekey cluster yet.
func FormatClaim(node cluster.Name) []byte {
	return fmt.Appendf(nil, "rolekey machine key 1\x00%s", node)
}

func (id Identity) isProvedBy(node cluster.Name) bool {
	return sshkeys.VerifyMachineKeyClaim(id.Key, FormatClaim(node), id.Signature)
}

// IsAdmittedBy reports whether an authorized_keys line authorizes id, either by listing its key or by
// trusting the CA that signed its certificate.
func (id Identity) IsAdmittedBy(line KeyLine) bool {
	if line.IsAuthority {
		return line.Fingerprint == id.Authority
	}
	return line.Fingerprint == id.Key.Fingerprint()
}

// MaxIdentities is the maximum number of root's SSH keys that are considered for one node. Any further
// keys that the node reports are ignored.
const MaxIdentities = 16

// ListIdentities returns the machine keys of node n: the keys that root's ssh on that node offers by
// default.
//
// Master candidates are trusted, but any other node must prove with a signature that it has each key.
// Without the proof, such a node could claim a person's key. Rolekey would then report that key as a
// machine key, and would refuse it as an emergency key.
func ListIdentities(n Node, f Facts) (list []Identity) {
	for _, id := range f.Identities[:min(len(f.Identities), MaxIdentities)] {
		if n.Candidate || id.isProvedBy(n.Name) {
			id.Signature = nil
			list = append(list, id)
		}
	}
	return list
}

// ListUnprovedFiles returns the private key files for which node n has failed to prove possession of
// the key. There are two cases. The node may have been unable to sign with the key. Or the node is not
// a master candidate, and its signature fails to verify. For example, older Rolekey releases make DSA
// signatures, which this release cannot verify.
func ListUnprovedFiles(n Node, f Facts) []string {
	files := slices.Clone(f.Unproved[:min(len(f.Unproved), MaxIdentities)])
	for _, id := range f.Identities[:min(len(f.Identities), MaxIdentities)] {
		if id.Signature != nil && !n.Candidate && !id.isProvedBy(n.Name) {
			files = append(files, id.File)
		}
	}
	return files
}

// hasGanetiFileName reports whether id's file has the name that Ganeti uses for root's key, such as id_rsa.
func (c Config) hasGanetiFileName(id Identity) bool { return path.Base(id.File) == "id_"+c.SSHKeyType }

// HasGanetiKey reports whether root on the machine has a key pair of the type configured in Ganeti,
// such as id_rsa.
func (f Facts) HasGanetiKey(cfg Config) bool {
	return slices.ContainsFunc(f.Identities, cfg.hasGanetiFileName)
}

// FindSharedKey returns the largest group of nodes that share one root key for Ganeti's ssh, or nil if
// there is none. Ganeti cannot manage a shared key, because demoting one of these nodes would revoke
// the key for all of them.
func FindSharedKey(cfg Config, facts map[cluster.Name]Facts) (sharing []cluster.Name) {
	holders := map[string][]cluster.Name{}
	hasGanetiKey := slices.ContainsFunc(cfg.Nodes, func(n Node) bool { return n.Candidate && facts[n.Name].HasGanetiKey(cfg) })
	for _, n := range cfg.Nodes {
		for _, id := range ListIdentities(n, facts[n.Name]) {
			if key := id.Key.Fingerprint(); cfg.hasGanetiFileName(id) || !hasGanetiKey {
				holders[key] = slices.Compact(append(holders[key], n.Name))
			}
		}
	}

	// Consider only keys that a master candidate has. Two regular nodes could collude to report the
	// same arbitrary key.
	for _, n := range cfg.Nodes {
		for _, id := range facts[n.Name].Identities {
			if nodes := holders[id.Key.Fingerprint()]; n.Candidate && len(nodes) > max(1, len(sharing)) {
				sharing = nodes
			}
		}
	}
	return sharing
}
