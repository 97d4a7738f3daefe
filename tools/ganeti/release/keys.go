package release

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/tools/ganeti"
)

// publicKey is a line of a .pub file.
type publicKey struct {
	line        string // the whole line; Ganeti's verify also compares the key's comment
	bare        string // the line without its comment: "TYPE BASE64"
	fingerprint string
}

// parseKey parses text as exactly one plain public key, without authorized_keys options. It is strict
// because the line will be written to key files on other nodes.
func parseKey(text string) (publicKey, error) {
	line := strings.TrimSpace(text)
	key, _, options, err := pubkeys.ParseAuthorizedKey(line)
	if err != nil || len(options) > 0 || strings.ContainsFunc(line, unicode.IsControl) {
		return publicKey{}, fmt.Errorf("%.60q is not one public key", line)
	}
	bare := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	if _, _, isCertificate := pubkeys.SplitCertificate(key); isCertificate || !strings.HasPrefix(line, bare) {
		return publicKey{}, fmt.Errorf("%.60q is not a plain public key", line)
	}
	return publicKey{line, bare, ssh.FingerprintSHA256(key)}, nil
}

// nodeKeys has the public keys of one node.
type nodeKeys struct {
	root publicKey
	host []publicKey
}

func parseOwnKeys(own ganeti.OwnKeys) (keys nodeKeys, err error) {
	if keys.root, err = parseKey(own.Root); err != nil {
		return keys, fmt.Errorf("root's key: %w", err)
	}
	keys.host, err = parseHostKeys(own.Host)
	return keys, err
}

func parseHostKeys(lines []string) (keys []publicKey, err error) {
	for _, line := range lines {
		key, err := parseKey(line)
		if err != nil {
			return nil, fmt.Errorf("host key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// keyPlan determines which of Ganeti's SSH keys are installed on each node. It is derived from the
// roles in Ganeti's configuration and the keys that the nodes currently have. It does not use the
// authorized_keys lines that were removed during the adoption.
type keyPlan struct {
	nodes      []ganeti.Node
	present    map[cluster.Name]nodeKeys
	listed     map[string]publicKey // node UUID -> root's public key, for ganeti_pub_keys
	knownHosts []string
}

// planKeys decides which of Ganeti's SSH keys each node gets. The first map holds the keys of the nodes
// that answered. The second holds the master's existing ganeti_pub_keys, by node UUID.
//
// A node that did not answer keeps its entry in ganeti_pub_keys. But that key is not added to any
// authorized_keys, because the machine may have lost the key.
func planKeys(cfg ganeti.Config, present map[cluster.Name]nodeKeys, former map[string]string) (keyPlan, error) {
	p := keyPlan{nodes: cfg.Nodes, present: present, listed: map[string]publicKey{}}
	for _, n := range cfg.Nodes {
		if keys, ok := present[n.Name]; ok {
			p.listed[n.UUID] = keys.root
		} else if key, err := parseKey(former[n.UUID]); err == nil {
			p.listed[n.UUID] = key
		}
	}

	shared, err := parseHostKeys(cfg.HostKeys)
	if err != nil {
		return p, fmt.Errorf("read Ganeti's configuration: %w", err)
	}
	p.knownHosts = listKnownHosts(cfg.Name, shared, present)
	return p, p.checkDistinct()
}

// checkDistinct returns an error if a candidate has the same root SSH key as another node, as happens
// with cloned machines.
func (p keyPlan) checkDistinct() error {
	for _, candidate := range selectNodes(p.nodes, func(n ganeti.Node) bool { return n.Candidate }) {
		key, ok := p.listed[candidate.UUID]
		for _, n := range p.nodes {
			if ok && n != candidate && p.listed[n.UUID].fingerprint == key.fingerprint {
				return refuseSharedKey([]cluster.Name{candidate.Name, n.Name})
			}
		}
	}
	return nil
}

// listKnownHosts returns the lines for Ganeti's known_hosts file. Ganeti's ssh looks up every node
// under the cluster's name, so all lines use that name. They list the host keys that the nodes share.
// If a node never received the shared keys, its individual keys are listed, too.
//
// Key types that isKnownType rejects are left out. If the file had such a type, ssh would prefer that
// type for all nodes. A node that Ganeti adds later would then present a key that is not in the file.
func listKnownHosts(name cluster.Name, shared []publicKey, present map[cluster.Name]nodeKeys) (lines []string) {
	all := slices.Clone(shared)
	for _, node := range slices.Sorted(maps.Keys(present)) {
		all = append(all, present[node].host...)
	}
	for _, key := range all {
		line := string(name) + " " + key.bare
		if isKnownType(shared, key) && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// isKnownType reports whether key has a type that may be listed in Ganeti's known_hosts: RSA, or the
// type of one of the shared host keys. RSA is always allowed because the only other type that Ganeti
// writes there is DSA, which OpenSSH has dropped.
func isKnownType(shared []publicKey, key publicKey) bool {
	kind, _, _ := strings.Cut(key.bare, " ")
	return kind == ssh.KeyAlgoRSA || slices.ContainsFunc(shared, func(s publicKey) bool { return strings.HasPrefix(s.bare, kind+" ") })
}

// listAdmitted returns the nodes that may log in to the given node: all candidates, and that node
// itself.
func (p keyPlan) listAdmitted(to cluster.Name) []ganeti.Node {
	return selectNodes(p.nodes, func(n ganeti.Node) bool { return n.Candidate || n.Name == to })
}

// buildRestoration returns the entries that node needs in ganeti_pub_keys, authorized_keys and
// known_hosts for Ganeti's own SSH keys to work.
func (p keyPlan) buildRestoration(node cluster.Name) ganeti.Restoration {
	r := ganeti.Restoration{Listed: map[string]string{}, KnownHosts: p.knownHosts}
	for id, key := range p.listed {
		// Ganeti's verify expects every node in ganeti_pub_keys, even if it is not master capable.
		r.Listed[id] = key.line
	}
	for _, n := range p.listAdmitted(node) {
		if keys, ok := p.present[n.Name]; ok {
			r.Authorize = append(r.Authorize, keys.root.line)
		}
	}
	return r
}

// listUnwanted returns the lines to remove from the given node's authorized_keys. Of Ganeti's keys,
// only the candidates' keys and the node's own key belong there. Lines with other Ganeti keys are left
// over from an interrupted "rolekey ganeti adopt" or "release". Lines with options are not returned,
// because the administrator wrote them.
func (p keyPlan) listUnwanted(node cluster.Name, authorized []ganeti.KeyLine, known ganeti.KeySet) (lines []ganeti.KeyLine) {
	for _, line := range authorized {
		origin := known.FindOrigin(line)
		wanted := slices.ContainsFunc(p.listAdmitted(node), func(n ganeti.Node) bool { return p.listed[n.UUID].fingerprint == line.Fingerprint })
		if origin != "" && origin != ganeti.KeyNamedAfterNode && !line.HasOptions && !wanted {
			lines = append(lines, line)
		}
	}
	return lines
}
