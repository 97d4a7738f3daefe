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

// Authorized is a node whose keys open this node, according to the map.
type Authorized struct {
	Node cluster.NodeID
	Keys []cluster.SSHKey
	From []netip.Prefix // where its connections may come from; empty authorizes nothing
}

// Host is a node to which this node connects, according to the roster.
type Host struct {
	Node      cluster.NodeID
	Name      cluster.Name
	Addresses []netip.Addr // the first is the one that ssh connects to
	Port      uint16
	Keys      []cluster.SSHKey // its host keys
}

// Block is the text that one file should have for one cluster. AuthorizedBlock and KnownHostsBlock
// make it.
//
// A block is always complete, and replaces all of the cluster's lines. So a revoked key disappears
// whichever maps the node has missed, and nobody has to remember what to delete.
type Block struct {
	// Former are keys of former candidates. Splice reports foreign lines that
	// hold one of them, as it does for the keys of the block itself.
	Former []cluster.SSHKey
	// Listed is Owner.Listed. With it, Splice also replaces the cluster's lines outside
	// the markers.
	Listed func(cluster.SSHKey) bool

	cluster cluster.UUID
	file    fileKind
	lines   []blockLine
}

type blockLine struct {
	text string // without newline
	key  string // blob
}

// AuthorizedBlock makes the block of authorized_keys: for each key
//
//	from="<addresses>",expiry-time="<YYYYMMDDHHMMSSZ>" <type> <blob> rolekey:<node>
//
// Invalid entries are left out, and the error names them. The returned block is valid
// even so and must be applied, since a missing key does less harm than a missing
// revocation. There is no block only if the expiry or the cluster is missing. Without
// entries the block is empty, and expires may be zero.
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

// fromOption returns prefixes in the form that sshd reads: sorted, each once, and
// whole addresses without a length. The bits of the host are zero, since sshd would
// refuse the whole list otherwise.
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

// KnownHostsBlock makes the block of known_hosts. It has one line for each host
// key, with the name and addresses of the host, and also their [host]:port forms if
// the port is not 22. The plain name is always there, because HostKeyAlias looks it
// up. Invalid entries are left out, and the error names them; the returned block is
// valid even so.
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

// check checks the host once more before its name reaches a file. Any string can be
// converted to a Name, and a pattern among the names would match every host.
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

// Without returns an empty block, for a file that must not have the keys of b.
// Foreign lines that hold one of them are still reported.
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

// Bytes returns the block with its markers, or nothing if it has no lines.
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
