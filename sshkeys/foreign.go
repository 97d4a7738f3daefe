package sshkeys

import (
	"bytes"
	"encoding/base64"
	"strings"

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
	for _, w := range strings.Fields(ignoredInBase64.Replace(string(text))) {
		blob, err := base64.StdEncoding.DecodeString(w)
		if err != nil || blobType(blob) == "" {
			continue
		}
		if k := canonicalizeKey(blob); ours || s.current[string(k.Blob)] || s.former[string(k.Blob)] {
			return k, true
		}
	}
	return cluster.SSHKey{}, false
}
