package sshkeys

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"

	"rolekey/cluster"
)

// ForeignKey is a key in a line that Rolekey did not write.
type ForeignKey struct {
	Line       int // from 1
	Key        cluster.SSHKey
	Comment    string
	Options    []string // names of the options before the key, in lower case
	Refuses    bool     // the options give the key no access, as those of cloud-init's disable_root
	AboveBlock bool     // the block of the cluster follows in the file
}

// ForeignKeys returns the keys in an authorized_keys file that do not stand in the block
// of this cluster. They open the account whatever the candidate map says.
func ForeignKeys(content []byte, id cluster.UUID) []ForeignKey {
	lines := parseFile(content, id, authorizedKeys)
	mine, _ := claim(lines)
	block := slices.Index(mine, true)
	var found []ForeignKey
	for i, l := range lines {
		if mine[i] {
			continue
		}
		if k, ok := readEntry(l.bytes); ok {
			k.Line, k.AboveBlock = i+1, i < block
			found = append(found, k)
		}
	}
	return found
}

// readEntry reads a line of authorized_keys as sshd does: a key, or options and a key. It
// does not check the key, and knows every type, also those that Rolekey does not write.
func readEntry(raw []byte) (k ForeignKey, ok bool) {
	raw, _, _ = bytes.Cut(raw, []byte{0}) // sshd's lines end at a NUL
	text := strings.Trim(string(raw), blanks)
	if k.Key, k.Comment, ok = readKey(text); ok || strings.HasPrefix(text, "#") {
		return k, ok
	}
	options, rest, found := cutOptions(text)
	if !found {
		return k, false
	}
	for _, o := range options {
		name, _, _ := strings.Cut(strings.ToLower(o), "=")
		k.Options = append(k.Options, name)
	}
	k.Refuses = refusesLogin(options)
	k.Key, k.Comment, ok = readKey(strings.TrimLeft(rest, blanks))
	return k, ok
}

// readKey reads "type base64 comment". The comment may be missing, or have blanks.
func readKey(text string) (key cluster.SSHKey, comment string, ok bool) {
	kind, rest := cutWord(text)
	encoded, comment := cutWord(rest)
	blob, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(blob) > maxBlob || kind == "" || blobType(blob) != kind {
		return key, "", false
	}
	return cluster.SSHKey{Type: kind, Blob: blob}, comment, true
}

func cutWord(text string) (word, rest string) {
	if i := strings.IndexFunc(text, isBlank); i >= 0 {
		return text[:i], strings.TrimLeft(text[i:], blanks)
	}
	return text, ""
}
