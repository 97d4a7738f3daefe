package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// Authorized is a node that the candidate map allows to log in to this node, together with its SSH
// keys.
type Authorized struct {
	Node cluster.NodeID
	Keys []cluster.SSHKey
	From []netip.Prefix // allowed source addresses; if empty, the keys are not authorized at all
}

// Host describes a cluster node as a target of SSH connections from this node. The data comes from the
// roster, the cluster's list of nodes.
type Host struct {
	Node      cluster.NodeID
	Name      cluster.Name
	Addresses []netip.Addr // ssh connects to the first address when given the node's name
	Port      uint16
	Keys      []cluster.SSHKey // the node's SSH host keys
}

// Block is the set of lines that one cluster should have in an authorized_keys or known_hosts file.
// Create it with AuthorizedBlock or KnownHostsBlock.
//
// A block is always complete and replaces all of the cluster's existing lines. A revoked key therefore
// disappears even if the node has missed some updates, and there is no need to track what to delete.
type Block struct {
	// Former lists the keys of former master candidates. Splice reports these keys if they appear in a
	// line that Rolekey did not write. It does the same for the block's own keys.
	Former []cluster.SSHKey

	// Listed reports whether any candidate map of the cluster has listed a key; see Owner.Listed. If
	// this function is not nil, Splice also replaces those of the cluster's lines that have been moved
	// outside the BEGIN and END markers.
	Listed func(cluster.SSHKey) bool

	// HasNode reports whether a node is or was in the cluster. If this function is not nil, Splice
	// replaces the lines that Rolekey wrote for these nodes anywhere in known_hosts.
	HasNode func(cluster.NodeID) bool

	cluster cluster.UUID
	file    fileKind
	lines   []blockLine
}

type blockLine struct {
	text string // the whole line, without its newline
	key  string // the line's public key in SSH wire encoding
}

// AuthorizedBlock builds the authorized_keys block of the given cluster. Each key of the listed nodes
// gets a line of this form:
//
//	from="<addresses>",expiry-time="<YYYYMMDDHHMMSSZ>" <type> <blob> rolekey:<node>
//
// Invalid entries are skipped and reported in the error. The returned block is still valid and must be
// applied, because a missing key does less harm than a missed revocation. The zero Block is returned
// only if the cluster's ID or the expiry time is missing or invalid. An empty list yields an empty
// block, and needs no expiry time.
func AuthorizedBlock(id cluster.UUID, list []Authorized, expires time.Time, o Options) (Block, error) {
	if id.IsZero() {
		return Block{}, fmt.Errorf("make key block: no cluster id")
	}

	b := Block{cluster: id, file: authorizedKeys}
	if len(list) == 0 {
		return b, nil
	}

	until, err := o.expiryOption(expires)
	if err != nil {
		return Block{}, fmt.Errorf("make key block: %w", err)
	}

	var errs []error
	for _, a := range list {
		lines, err := a.lines(until)
		if err != nil {
			errs = append(errs, fmt.Errorf("make key block: node %s: %w", a.Node, err))
		}
		b.lines = append(b.lines, lines...)
	}

	b.sort()
	return b, errors.Join(errs...)
}

func (a Authorized) lines(until string) ([]blockLine, error) {
	if a.Node.IsZero() {
		return nil, fmt.Errorf("no node id")
	}
	from, err := fromOption(a.From)
	if err != nil {
		return nil, err
	}

	var lines []blockLine
	var errs []error
	for _, k := range a.Keys {
		if _, err := ParseKey(k); err != nil {
			errs = append(errs, err)
			continue
		}
		lines = append(lines, blockLine{from + until + " " + keyText(k, a.Node), string(k.Blob)})
	}
	return lines, errors.Join(errs...)
}

// fromOption formats prefixes as a from="..." option for authorized_keys. The entries are sorted and
// deduplicated, and single addresses have no prefix length. Host bits are cleared, because sshd would
// otherwise reject the whole list.
func fromOption(prefixes []netip.Prefix) (string, error) {
	if len(prefixes) == 0 {
		return "", fmt.Errorf("no address from which the keys may be used")
	}

	var texts []string
	for _, p := range prefixes {
		if !p.IsValid() || p.Addr().Is4In6() || p.Addr().Zone() != "" {
			return "", fmt.Errorf("prefix %s: want a plain IPv4 or IPv6 prefix", p)
		}

		p = p.Masked()
		if p.IsSingleIP() {
			texts = append(texts, p.Addr().String())
		} else {
			texts = append(texts, p.String())
		}
	}

	slices.Sort(texts)
	return `from="` + strings.Join(slices.Compact(texts), ",") + `"`, nil
}

// KnownHostsBlock builds the known_hosts block of cluster id. Each host key gets one line with the
// host's name and addresses, in [host]:port form if the port is not 22. The plain name is always
// included, because ssh looks it up through HostKeyAlias. Invalid entries are skipped and reported in
// the error, and the returned block is still valid.
func KnownHostsBlock(id cluster.UUID, hosts []Host) (Block, error) {
	if id.IsZero() {
		return Block{}, fmt.Errorf("make host key block: no cluster id")
	}

	b := Block{cluster: id, file: knownHosts}
	var errs []error
	for _, h := range hosts {
		lines, err := h.lines()
		if err != nil {
			errs = append(errs, fmt.Errorf("make host key block: node %.64q: %w", string(h.Name), err))
		}
		b.lines = append(b.lines, lines...)
	}

	b.sort()
	return b, errors.Join(errs...)
}

func (h Host) lines() ([]blockLine, error) {
	if err := h.check(); err != nil {
		return nil, err
	}

	names := strings.Join(h.patterns(), ",")
	var lines []blockLine
	var errs []error
	for _, k := range h.Keys {
		if _, err := ParseKey(k); err != nil {
			errs = append(errs, err)
			continue
		}
		lines = append(lines, blockLine{names + " " + keyText(k, h.Node), string(k.Blob)})
	}
	return lines, errors.Join(errs...)
}

// check validates h before it is written to a file. The name is checked again because any string can be
// converted to a cluster.Name, and a wildcard in it could match every host.
func (h Host) check() error {
	if h.Node.IsZero() {
		return fmt.Errorf("no node id")
	}
	if err := h.Name.Check(); err != nil {
		return err
	}

	if len(h.Addresses) == 0 || h.Port == 0 {
		return fmt.Errorf("no address or no port")
	}
	for _, a := range h.Addresses {
		if err := cluster.CheckAddr(a); err != nil {
			return err
		}
	}
	return nil
}

func (h Host) patterns() []string {
	names := []string{string(h.Name)}
	for _, a := range h.Addresses {
		names = append(names, a.String())
	}
	if h.Port == sshPort {
		return names
	}
	out := names[:1:1]
	for _, n := range names {
		out = append(out, fmt.Sprintf("[%s]:%d", n, h.Port))
	}
	return out
}

const sshPort = 22

// sort sorts the lines, so that blocks with the same content have the same text.
func (b *Block) sort() {
	slices.SortFunc(b.lines, func(x, y blockLine) int { return strings.Compare(x.text, y.text) })
	b.lines = slices.Compact(b.lines)
}

// Cluster returns the cluster that the block belongs to.
func (b Block) Cluster() cluster.UUID { return b.cluster }

// Without returns an empty copy of b, for a file that must not contain b's keys. The keys are moved to
// Former, so that Splice still reports them if they appear in lines that Rolekey did not write.
func (b Block) Without() Block {
	b.Former = slices.Clone(b.Former)
	for _, l := range b.lines {
		b.Former = append(b.Former, keyOfBlob(l.key))
	}
	b.lines = nil
	return b
}

// Len returns the number of key lines.
func (b Block) Len() int { return len(b.lines) }

// Bytes returns the text of the block between its BEGIN and END marker lines, inclusive. It returns nil
// if the block is empty.
func (b Block) Bytes() []byte {
	if len(b.lines) == 0 {
		return nil
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%s%s\n", beginPrefix, b.cluster)
	for _, l := range b.lines {
		out.WriteString(l.text)
		out.WriteByte('\n')
	}
	fmt.Fprintf(&out, "%s%s\n", endPrefix, b.cluster)
	return out.Bytes()
}
