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

// Owner is a cluster as the owner of lines in authorized_keys. The package comment says which
// lines are its own.
type Owner struct {
	Cluster cluster.UUID
	// Listed reports whether a map of the cluster has listed a key. If it is nil, the
	// markers alone decide.
	Listed func(cluster.SSHKey) bool
}

func (b Block) owner() Owner { return Owner{Cluster: b.cluster, Listed: b.Listed} }

// claimFile splits a file into lines, and says which of them are the owner's.
func (o Owner) claimFile(content []byte, kind fileKind) (lines []line, mine []bool, r Report) {
	lines = parseFile(content, o.Cluster, kind)
	mine, r = claim(lines)
	if o.Listed == nil || kind != authorizedKeys {
		return lines, mine, r
	}
	if len(r.Damage) > 0 {
		o.releaseUnlisted(lines, mine)
	}
	if o.claimMoved(lines, mine) {
		r.Damage = append(r.Damage, "lines of the cluster stood outside its markers")
	}
	return lines, mine, r
}

// releaseUnlisted gives up the lines with keys that no map has listed. Markers that were moved
// or lost may enclose lines of another cluster.
func (o Owner) releaseUnlisted(lines []line, mine []bool) {
	for i, l := range lines {
		mine[i] = mine[i] && (l.key == "" || o.Listed(keyOfBlob(l.key)))
	}
}

// claimMoved claims the owner's lines outside its markers, and reports whether there are any.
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

// findOtherBlocks says which lines stand between a BEGIN of another cluster and its END.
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

// exactForm matches a line as blockLine has it. Its groups are the addresses, the key and the comment.
var exactForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:from="([^"]+)",)?expiry-time="[0-9]{14}Z?"(?:,no-touch-required)?(?:,verify-required)? (\S+ \S+) (\S+)$`)
})

// hasExactForm reports whether Rolekey writes a key line in exactly this way. Blanks may follow
// it, because patchInPlace adds them.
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

// parseFrom returns the addresses and networks in the value of from=. It leaves out patterns.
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

// OwnKey is a key in a line of the owner. It is a node's or a person's, unless the file ends
// within the line's comment.
type OwnKey struct {
	Key    cluster.SSHKey
	Node   cluster.NodeID // zero: no node's
	Person string         // empty: no person's
	From   []netip.Prefix
	// Options are those of a security key.
	Options cluster.KeyOptions
}

// ListOwnKeys returns the keys in the owner's lines of an authorized_keys file.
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
