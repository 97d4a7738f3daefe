package release

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/sshparse"
	"rolekey/tools/internal/ganeti"
)

// publicKey is a line of a .pub file.
type publicKey struct {
	line        string // with its comment, which Ganeti's verify compares
	bare        string // TYPE BASE64
	fingerprint string
}

// parseKey accepts one key without options. Its line goes into the files of other nodes.
func parseKey(text string) (publicKey, error) {
	line := strings.TrimSpace(text)
	key, _, options, err := sshparse.ParseLine(line)
	if err != nil || len(options) > 0 || strings.ContainsFunc(line, unicode.IsControl) {
		return publicKey{}, fmt.Errorf("%.60q is not one public key", line)
	}
	bare := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	if _, _, isCertificate := sshparse.SplitCertificate(key); isCertificate || !strings.HasPrefix(line, bare) {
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

// keyPlan says which keys each node gets. It follows from the roles in Ganeti's configuration and from
// the keys that the nodes have; retired lines play no part in it.
type keyPlan struct {
	nodes      []ganeti.Node
	present    map[cluster.Name]nodeKeys
	listed     map[string]publicKey // by UUID
	knownHosts []string
}

// planKeys makes the plan. A node that is not present keeps its entry of former, which is the master's
// ganeti_pub_keys, but that key is not authorized anew: the machine may have lost it.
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

// checkDistinct refuses if a candidate's key is also on another node, as on a cloned machine.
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

// listKnownHosts returns the lines of Ganeti's known_hosts. Ganeti's ssh knows every node by the name
// of the cluster, so the keys of nodes that never got the shared ones are listed under that name, too.
// Only types of the shared keys count: ssh prefers the types that it finds in the file, and a node that
// Ganeti adds later has no listed key of another type.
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

// isKnownType reports whether Ganeti's known_hosts may have a key of this type. RSA always counts,
// because OpenSSH has dropped DSA, the only other type that Ganeti writes there.
func isKnownType(shared []publicKey, key publicKey) bool {
	kind, _, _ := strings.Cut(key.bare, " ")
	return kind == ssh.KeyAlgoRSA || slices.ContainsFunc(shared, func(s publicKey) bool { return strings.HasPrefix(s.bare, kind+" ") })
}

// listAdmitted returns the nodes whose keys open a node: the candidates, and the node itself.
func (p keyPlan) listAdmitted(to cluster.Name) []ganeti.Node {
	return selectNodes(p.nodes, func(n ganeti.Node) bool { return n.Candidate || n.Name == to })
}

// buildRestoration returns the files of one node.
func (p keyPlan) buildRestoration(node cluster.Name) ganeti.Restoration {
	r := ganeti.Restoration{Listed: map[string]string{}, KnownHosts: p.knownHosts}
	for id, key := range p.listed { // Ganeti's verify wants all nodes here, master-capable or not
		r.Listed[id] = key.line
	}
	for _, n := range p.listAdmitted(node) {
		if keys, ok := p.present[n.Name]; ok {
			r.Authorize = append(r.Authorize, keys.root.line)
		}
	}
	return r
}

// listUnwanted returns the lines of a node that have a key of Ganeti's which no role justifies. They
// remain from an interrupted adoption or release. Lines with options are the administrator's.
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
