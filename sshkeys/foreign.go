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

// findForeign lists the lines outside the block that hold a key of the block, a
// former key, a key that was just removed from the block, or any key with our
// comment that is in no block of another cluster. It does not search known_hosts,
// since a foreign host key there gives no access.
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

	// This finds only the block that was just written.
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

// search looks at every word of a line, unless the line is a comment. sshd would
// read fewer words, so an odd line is reported rather than missed. With byComment a
// key with our comment counts as well.
func (s searcher) search(raw []byte, byComment bool) (cluster.SSHKey, bool) {
	text, _, _ := bytes.Cut(raw, []byte{0}) // sshd's lines end at a NUL
	words := strings.Fields(string(text))
	if len(words) == 0 || words[0][0] == '#' {
		return cluster.SSHKey{}, false
	}
	ours := byComment && isComment(words[len(words)-1], authorizedKeys)
	for _, k := range decodeWords(text) {
		if ours || s.current[string(k.Blob)] || s.former[string(k.Blob)] {
			return k, true
		}
	}
	return cluster.SSHKey{}, false
}

// decodeWords returns the words of a line that are keys.
func decodeWords(raw []byte) (keys []cluster.SSHKey) {
	text, _, _ := bytes.Cut(raw, []byte{0})
	for w := range strings.FieldsSeq(ignoredInBase64.Replace(string(text))) {
		if blob, err := base64.StdEncoding.DecodeString(w); err == nil && blobType(blob) != "" {
			keys = append(keys, canonicalizeKey(blob))
		}
	}
	return keys
}

// keyIndex says which keys the foreign lines of a file have.
type keyIndex struct {
	digest [sha256.Size]byte // of those lines
	hashes []uint32          // of the keys
	lines  []int32           // for each key, counted among those lines
}

// lastIndex is that of the last large file. Its foreign lines rarely change, and every map searches them.
var lastIndex atomic.Pointer[keyIndex]

// findLines returns the indexes of the foreign lines that may have one of the keys.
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
