package ganeti

import (
	"fmt"
	"path"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/machinekey"
)

// Identity is a key whose private half root's ssh on a node offers by default: a machine key.
type Identity struct {
	Key  cluster.SSHKey `json:"key"`
	File string         `json:"file"`
	// Authority is the fingerprint of the key that has signed the identity's certificate, if it has one.
	Authority string `json:"authority,omitempty"`
	// Signature is that of FormatClaim, in the wire format of SSH. A key with a passphrase has none.
	Signature []byte `json:"signature,omitempty"`
}

// FormatClaim returns what a node signs to prove that it has a private key. No login signs such a text.
// It has the node's name, because the machine may be in no cluster yet.
func FormatClaim(node cluster.Name) []byte {
	return fmt.Appendf(nil, "rolekey machine key 1\x00%s", node)
}

func (id Identity) isProvedBy(node cluster.Name) bool {
	return machinekey.Verify(id.Key, FormatClaim(node), id.Signature)
}

// IsAdmittedBy reports whether a line has the key, or the authority of its certificate.
func (id Identity) IsAdmittedBy(line KeyLine) bool {
	if line.IsAuthority {
		return line.Fingerprint == id.Authority
	}
	return line.Fingerprint == id.Key.Fingerprint()
}

// MaxIdentities is the number of identities that count for one node.
const MaxIdentities = 16

// ListIdentities returns the machine keys of a node. A regular node must prove each by a signature.
// Otherwise it could have a person's key reported, and keep it from counting as the emergency key.
func ListIdentities(n Node, f Facts) (list []Identity) {
	for _, id := range f.Identities[:min(len(f.Identities), MaxIdentities)] {
		if n.Candidate || id.isProvedBy(n.Name) {
			id.Signature = nil
			list = append(list, id)
		}
	}
	return list
}

// ListUnprovedFiles returns the files of a node that may have a machine key which is not proved.
// Older releases sign with DSA keys, which this one cannot verify.
func ListUnprovedFiles(n Node, f Facts) []string {
	files := slices.Clone(f.Unproved[:min(len(f.Unproved), MaxIdentities)])
	for _, id := range f.Identities[:min(len(f.Identities), MaxIdentities)] {
		if id.Signature != nil && !n.Candidate && !id.isProvedBy(n.Name) {
			files = append(files, id.File)
		}
	}
	return files
}

// namesKey reports whether an identity is in the file that Ganeti would manage.
func (c Config) namesKey(id Identity) bool { return path.Base(id.File) == "id_"+c.SSHKeyType }

// HasGanetiKey reports whether root has a key pair of Ganeti's type.
func (f Facts) HasGanetiKey(cfg Config) bool { return slices.ContainsFunc(f.Identities, cfg.namesKey) }

// FindSharedKey returns nodes that have the same key for Ganeti's ssh, or nil. Ganeti cannot manage such
// a key: a demotion of one of them would take it from all.
func FindSharedKey(cfg Config, facts map[cluster.Name]Facts) (sharing []cluster.Name) {
	holders := map[string][]cluster.Name{}
	hasGanetiKey := slices.ContainsFunc(cfg.Nodes, func(n Node) bool { return n.Candidate && facts[n.Name].HasGanetiKey(cfg) })
	for _, n := range cfg.Nodes {
		for _, id := range ListIdentities(n, facts[n.Name]) {
			if key := id.Key.Fingerprint(); cfg.namesKey(id) || !hasGanetiKey {
				holders[key] = slices.Compact(append(holders[key], n.Name))
			}
		}
	}
	for _, n := range cfg.Nodes { // two regular nodes could agree on any key
		for _, id := range facts[n.Name].Identities {
			if nodes := holders[id.Key.Fingerprint()]; n.Candidate && len(nodes) > max(1, len(sharing)) {
				sharing = nodes
			}
		}
	}
	return sharing
}
