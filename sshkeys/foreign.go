package sshkeys

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"hash/crc32"
	"strings"
	"sync/atomic"

	"rolekey/cluster"
)

// findForeign searches the content of an authorized_keys file for cluster keys outside block b. The
// parameter taken holds the keys of the block that b has just replaced. A line is reported if it
// has one of these keys, a key of b, or a key in b.Former. A line with a "rolekey:" comment is
// reported too, unless the line is in another cluster's block. known_hosts is not searched, since a
// host key gives no access.
func findForeign(content []byte, b Block, taken []string) []Foreign {
	if b.file != authorizedKeys {
		return nil
	}

	s := searcher{current: map[string]bool{}, former: map[string]bool{}}
	for _, l := range b.lines {
		s.current[l.key] = true
	}
	for _, k := range b.Former {
		s.former[string(k.Blob)] = true
	}
	for _, key := range taken {
		s.former[key] = true
	}

	// The file content has already been updated, so mine[i] is true only for the lines of block b.
	lines, mine, _ := b.owner().claimFile(content, b.file)
	holds := s.findLines(lines, mine)

	var found []Foreign
	inOther := false
	for i, l := range lines {
		switch {
		case mine[i]:
			continue
		case l.kind == beginOther:
			inOther = true
		case l.kind == endOther:
			inOther = false
		}

		if !holds[i] && !bytes.Contains(l.bytes, []byte(commentPrefix)) {
			continue
		}
		if k, ok := s.search(l.bytes, !inOther); ok {
			found = append(found, Foreign{Line: i + 1, Key: k, Current: s.current[string(k.Blob)]})
		}
	}

	return found
}

type searcher struct{ current, former map[string]bool }

// search looks in the given line for a key from s.current or s.former, and returns the first match. If
// byComment is true and the line ends in a Rolekey comment, any key matches. Commented-out lines are
// skipped. Unlike sshd, search tries every word of the line as a key, so that an unusual line is
// reported rather than missed.
func (s searcher) search(raw []byte, byComment bool) (cluster.SSHKey, bool) {
	text, _, _ := bytes.Cut(raw, []byte{0}) // sshd ignores the rest of a line after a NUL byte
	words := strings.Fields(string(text))
	if len(words) == 0 || words[0][0] == '#' {
		return cluster.SSHKey{}, false
	}
	ours := byComment && isRolekeyComment(words[len(words)-1], authorizedKeys)
	for _, k := range decodeWords(text) {
		if ours || s.current[string(k.Blob)] || s.former[string(k.Blob)] {
			return k, true
		}
	}
	return cluster.SSHKey{}, false
}

// decodeWords returns, in canonical form, every base64-encoded public key that appears as a word in the
// line raw.
func decodeWords(raw []byte) (keys []cluster.SSHKey) {
	text, _, _ := bytes.Cut(raw, []byte{0})
	for w := range strings.FieldsSeq(ignoredInBase64.Replace(string(text))) {
		if blob, err := base64.StdEncoding.DecodeString(w); err == nil && blobType(blob) != "" {
			keys = append(keys, canonicalizeKey(blob))
		}
	}
	return keys
}

// keyIndex is an index of the keys in the authorized_keys lines that this cluster does not manage.
type keyIndex struct {
	digest [sha256.Size]byte // hash of all indexed lines, to detect an outdated index
	hashes []uint32          // CRC-32 of each key
	lines  []int32           // for each entry in hashes, the position of its line among the indexed lines
}

// lastIndex caches the keyIndex of the last file that had many keys. The lines that Rolekey does not
// manage rarely change, but are searched again for every new candidate map.
var lastIndex atomic.Pointer[keyIndex]

// findLines returns the indexes of the lines that may contain a key from s.current or s.former. It
// skips line i if mine[i] is true. It compares checksums, so there can be false positives.
func (s searcher) findLines(lines []line, mine []bool) map[int]bool {
	const manyKeys = 100
	foreign := make([]int, 0, len(lines))
	digest := sha256.New()
	for i, l := range lines {
		if !mine[i] {
			foreign = append(foreign, i)
			digest.Write(l.bytes)
		}
	}

	index := lastIndex.Load()
	if sum := [sha256.Size]byte(digest.Sum(nil)); index == nil || index.digest != sum {
		index = &keyIndex{digest: sum}
		for n, i := range foreign {
			for _, k := range decodeWords(lines[i].bytes) {
				index.hashes = append(index.hashes, crc32.ChecksumIEEE(k.Blob))
				index.lines = append(index.lines, int32(n))
			}
		}
		if len(index.hashes) > manyKeys {
			lastIndex.Store(index)
		}
	}

	isWanted, found := map[uint32]bool{}, map[int]bool{}
	for _, keys := range []map[string]bool{s.current, s.former} {
		for blob := range keys {
			isWanted[crc32.ChecksumIEEE([]byte(blob))] = true
		}
	}

	for n, hash := range index.hashes {
		if isWanted[hash] {
			found[foreign[index.lines[n]]] = true
		}
	}

	return found
}
