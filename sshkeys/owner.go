package sshkeys

import (
	"bytes"
	"encoding/base64"
	"net/netip"
	"regexp"
	"strings"
	"sync"

	"rolekey/cluster"
)

// Owner holds what is needed to recognize the lines that one cluster manages in authorized_keys. The
// package comment gives the rules.
type Owner struct {
	Cluster cluster.UUID

	// Listed reports whether a candidate map of the cluster has listed the key. It is used to recognize
	// lines that were moved out of the cluster's block. If it is nil, ownership is decided by the BEGIN
	// and END markers alone.
	Listed func(cluster.SSHKey) bool

	// hasNode takes the place of Listed for known_hosts; see Block.HasNode.
	hasNode func(cluster.NodeID) bool
}

func (b Block) owner() Owner { return Owner{Cluster: b.cluster, Listed: b.Listed, hasNode: b.HasNode} }

// claimFile splits content into lines and sets mine[i] for each line that cluster o manages. r
// describes any damage to the cluster's block.
func (o Owner) claimFile(content []byte, kind fileKind) (lines []line, mine []bool, r Report) {
	lines = parseFile(content, o.Cluster, kind)
	mine, r = claim(lines)

	hasMoved := false
	switch isDamaged := len(r.Damage) > 0; {
	case kind == knownHosts && o.hasNode != nil:
		hasMoved = o.claimHostLines(lines, mine, isDamaged)
	case kind == authorizedKeys && o.Listed != nil:
		if isDamaged {
			o.releaseUnlisted(lines, mine)
		}
		hasMoved = o.claimMoved(lines, mine)
	}

	if hasMoved {
		r.Damage = append(r.Damage, "lines of the cluster stood outside its markers")
	}
	return lines, mine, r
}

// releaseUnlisted clears mine[i] for each line whose key o.Listed does not recognize. It is used when
// BEGIN or END markers have been moved or lost, because the remaining markers may then enclose another
// cluster's lines.
func (o Owner) releaseUnlisted(lines []line, mine []bool) {
	for i, l := range lines {
		mine[i] = mine[i] && (l.key == "" || o.Listed(keyOfBlob(l.key)))
	}
}

// claimMoved sets mine[i] for the cluster's lines that have been moved outside its BEGIN and END
// markers. It reports whether it found any.
func (o Owner) claimMoved(lines []line, mine []bool) (found bool) {
	others := findOtherBlocks(lines)
	for i, l := range lines {
		if !mine[i] && !others[i] && l.kind == keyLine && hasExactForm(l) && o.Listed(keyOfBlob(l.key)) {
			mine[i] = true
			found = true
		}
	}
	return found
}

// findOtherBlocks reports, for each line, whether it is between another cluster's BEGIN and END
// markers.
func findOtherBlocks(lines []line) []bool {
	inside := make([]bool, len(lines))
	begins := map[cluster.UUID]int{}
	reach := map[int]int{}
	for i, l := range lines {
		if l.kind == beginOther {
			begins[l.id] = i
		} else if begin, ok := begins[l.id]; ok && l.kind == endOther {
			reach[begin] = i
			delete(begins, l.id)
		}
	}

	end := 0
	for i := range lines {
		end = max(end, reach[i])
		inside[i] = i < end
	}
	return inside
}

// exactForm matches an authorized_keys line exactly as Rolekey writes it. Its submatches are the from=
// addresses, the key and the comment.
var exactForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:from="([^"]+)",)?expiry-time="[0-9]{14}Z?"(?:,no-touch-required)?(?:,verify-required)? (\S+ \S+) (\S+)$`)
})

// hasExactForm reports whether the key line l is formatted exactly as Rolekey would write it. Trailing
// whitespace is allowed, because patchInPlace pads lines with spaces.
func hasExactForm(l line) bool {
	m := exactForm().FindStringSubmatch(string(bytes.TrimRight(l.bytes, blanks)))
	if m == nil || m[2] != blobType([]byte(l.key))+" "+base64.StdEncoding.EncodeToString([]byte(l.key)) {
		return false
	}
	if m[1] == "" {
		return PersonOf(m[3]) != ""
	}
	from, err := fromOption(parseFrom(m[1]))
	return err == nil && from == `from="`+m[1]+`"`
}

// parseFrom returns the addresses and networks in the value of a from= option, skipping any patterns.
func parseFrom(value string) (list []netip.Prefix) {
	for one := range strings.SplitSeq(value, ",") {
		if a, err := netip.ParseAddr(one); err == nil {
			list = append(list, netip.PrefixFrom(a, a.BitLen()))
		} else if p, err := netip.ParsePrefix(one); err == nil {
			list = append(list, p)
		}
	}
	return list
}

func keyOfBlob(blob string) cluster.SSHKey {
	return cluster.SSHKey{Type: blobType([]byte(blob)), Blob: []byte(blob)}
}

// OwnKey describes a key in an authorized_keys line that the cluster manages. Either Node or Person is
// set, unless the file was truncated within the line's comment.
type OwnKey struct {
	Key    cluster.SSHKey
	Node   cluster.NodeID // node that owns the key, or zero
	Person string         // administrator who owns the key, or empty
	From   []netip.Prefix

	// Options holds the line's options for FIDO security keys.
	Options cluster.KeyOptions
}

// ListOwnKeys returns the keys in those lines of an authorized_keys file that cluster o manages.
func (o Owner) ListOwnKeys(content []byte) (list []OwnKey) {
	for _, e := range o.readOwnEntries(content) {
		k := OwnKey{Key: e.key, Person: PersonOf(e.comment), From: parseFrom(e.findValue("from")), Options: e.readKeyOptions()}
		k.Node, _ = parseComment(e.comment)
		list = append(list, k)
	}
	return list
}

func (o Owner) readOwnEntries(content []byte) (list []keyEntry) {
	lines, mine, _ := o.claimFile(collapseForeignLines(content), authorizedKeys)
	for i, l := range lines {
		if !mine[i] {
			continue
		}
		if e, ok := readEntry(l.bytes); ok {
			list = append(list, e)
		}
	}
	return list
}
