package seal

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Maximum size in bytes of the keyring file, and maximum number of keys in it.
const (
	maxKeyringFile = 64 << 10
	maxKeys        = 16
)

// Fixed parts of the keyring file's text, whose format is specified in seal/README.rst.
const (
	keyringTitle = "rolekey keyring "
	unlockedHead = "1\nkek none\n" // follows the title if the keys are in plaintext
	lockedHead   = "2\nkek "       // follows the title if the keys are encrypted; the lock key's ID comes next
	sealedWord   = "keys "
	sumWord      = "sum "
	sumLine      = len(sumWord) + 2*sha256.Size + 1
)

// keyringText is a keyring file that has been split into header and keys. The keys are not yet
// decrypted or parsed.
type keyringText struct {
	ctx  Context
	lock KeyID  // ID of the LockKey that encrypts the keys; zero if they are in plaintext
	head string // header lines, which precede the keys
	keys string // one line per key, or a single encrypted line if the keyring is locked
}

// encodeKeyring returns the contents of the keyring file. If set.lock is nonzero, the data keys are
// encrypted with that key and the given nonce. Otherwise the nonce is unused. The output is
// deterministic for a given nonce.
func encodeKeyring(ctx Context, set *keySet, nonce [nonceSize]byte) []byte {
	head := encodeHead(ctx, set.lock.ID())
	keys := encodeKeys(set.all)
	if !set.lock.IsZero() {
		box := set.lock.box().Seal(nonce[:], nonce[:], keys, []byte(head))
		keys = fmt.Appendf(nil, "%s%x\n", sealedWord, box)
	}
	return withSum(append([]byte(head), keys...))
}

func withSum(text []byte) []byte { return fmt.Appendf(text, "%s%x\n", sumWord, sha256.Sum256(text)) }

func encodeHead(ctx Context, lock KeyID) string {
	first := unlockedHead
	if lock != (KeyID{}) {
		first = lockedHead + lock.String() + "\n"
	}
	return fmt.Sprintf("%s%scluster %s\nnode %s\nincarnation %d\n", keyringTitle, first, ctx.Cluster, ctx.Node, ctx.Incarnation)
}

func encodeKeys(keys []*dataKey) []byte {
	var b bytes.Buffer
	for _, k := range keys {
		fmt.Fprintf(&b, "key %s %s %s\n", k.ID, k.State, hex.EncodeToString(k.secret.Reveal()))
	}
	return b.Bytes()
}

// splitKeyring splits a keyring file into header and keys, and validates the header and the checksum.
// It decrypts nothing. Its errors never quote a line, because the line may contain a key.
func splitKeyring(text []byte) (t keyringText, err error) {
	if t.lock, err = checkFrame(text); err != nil {
		return t, err
	}

	const headLines = 5
	lines := strings.SplitAfterN(string(text[:len(text)-sumLine]), "\n", headLines+1)
	if len(lines) <= headLines {
		return t, fmt.Errorf("%w: lines are missing", ErrKeyringDamaged)
	}

	if t.ctx, err = parseContext(lines[2:headLines]); err != nil {
		return t, fmt.Errorf("%w: %w", ErrKeyringDamaged, err)
	}

	t.head = strings.Join(lines[:headLines], "")
	t.keys = lines[headLines]
	if encodeHead(t.ctx, t.lock) != t.head {
		return t, fmt.Errorf("%w: not in canonical form", ErrKeyringDamaged)
	}
	return t, nil
}

// checkFrame checks a keyring file's format version, its "kek" (key-encryption key) line and its
// checksum. It returns the ID of the LockKey that encrypts the file, or zero if the file is not
// encrypted. The checksum is checked last, because a file in a newer format might not end in a
// checksum.
func checkFrame(text []byte) (lock KeyID, err error) {
	rest, ok := bytes.CutPrefix(text, []byte(keyringTitle))
	if !ok {
		return lock, fmt.Errorf("%w: the first line is not that of a keyring", ErrKeyringDamaged)
	}

	if id, ok := bytes.CutPrefix(rest, []byte(lockedHead)); ok {
		if n, err := hex.Decode(lock[:], id[:min(2*len(lock), len(id))]); err != nil || n < len(lock) {
			return lock, fmt.Errorf("keyring is encrypted in a way that this version does not support: %w", ErrUnknownFormat)
		}
	} else if !bytes.HasPrefix(rest, []byte(unlockedHead)) {
		return lock, fmt.Errorf("keyring: %w", ErrUnknownFormat)
	}

	if len(rest) < sumLine {
		return lock, fmt.Errorf("%w: the end is missing", ErrKeyringDamaged)
	}
	if body := text[:len(text)-sumLine]; !bytes.Equal(withSum(body[:len(body):len(body)]), text) {
		return lock, fmt.Errorf("%w: its checksum is wrong", ErrKeyringDamaged)
	}
	return lock, nil
}

// open parses the data keys of a keyring file. It accepts only the canonical form that encodeKeyring
// writes. An encrypted file is first decrypted with the given LockKey. For a plaintext file, the
// parameter lock is ignored and the result has no LockKey.
func (t keyringText) open(lock LockKey) (*keySet, error) {
	plain, err := []byte(t.keys), error(nil)
	switch {
	case t.lock == KeyID{}:
		lock = LockKey{}
	case lock.IsZero():
		return nil, fmt.Errorf("%w with the lock key %s", ErrLocked, t.lock)
	case lock.ID() != t.lock:
		return nil, fmt.Errorf("%w: it is %s, and the keyring is locked with %s", ErrWrongLockKey, lock.ID(), t.lock)
	default:
		plain, err = t.unseal(lock)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyringDamaged, err)
	}

	keys, err := parseKeys(string(plain))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyringDamaged, err)
	}
	if !bytes.Equal(encodeKeys(keys), plain) {
		return nil, fmt.Errorf("%w: not in canonical form", ErrKeyringDamaged)
	}

	set, err := newKeySet(keys, lock)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyringDamaged, err)
	}
	return set, nil
}

// unseal decrypts the key lines of a locked keyring file with lock.
func (t keyringText) unseal(lock LockKey) ([]byte, error) {
	box, err := hex.DecodeString(strings.TrimSuffix(strings.TrimPrefix(t.keys, sealedWord), "\n"))
	if err != nil || len(box) < nonceSize || fmt.Sprintf("%s%x\n", sealedWord, box) != t.keys {
		return nil, fmt.Errorf("line %q is missing or invalid", strings.TrimSpace(sealedWord))
	}
	plain, err := lock.box().Open(nil, box[:nonceSize], box[nonceSize:], []byte(t.head))
	if err != nil {
		return nil, ErrTampered
	}
	return plain, nil
}

// parseContext parses the "cluster", "node" and "incarnation" lines of a keyring file.
func parseContext(lines []string) (ctx Context, err error) {
	if ctx.Cluster, err = parseUUIDLine("cluster ", lines[0]); err != nil {
		return Context{}, err
	}
	if ctx.Node, err = parseUUIDLine("node ", lines[1]); err != nil {
		return Context{}, err
	}
	n, ok := strings.CutPrefix(lines[2], "incarnation ")
	if ctx.Incarnation, err = strconv.ParseUint(strings.TrimSuffix(n, "\n"), 10, 64); err != nil || !ok {
		return Context{}, fmt.Errorf("line %q is missing or invalid", "incarnation")
	}
	return ctx, nil
}

func parseKeys(text string) (keys []*dataKey, err error) {
	for line := range strings.Lines(text) {
		key, err := parseKeyLine(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func parseUUIDLine(word, line string) (cluster.UUID, error) {
	s, ok := strings.CutPrefix(line, word)
	u, err := cluster.ParseUUID(strings.TrimSuffix(s, "\n"))
	if !ok || err != nil || u.IsZero() {
		return cluster.UUID{}, fmt.Errorf("line %q is missing or invalid", strings.TrimSpace(word))
	}
	return u, nil
}

// parseKeyLine parses one "key ID STATE SECRET" line of a keyring file. It does not check the ID; the
// caller detects a wrong ID by re-encoding the keys and comparing the text.
func parseKeyLine(line string) (*dataKey, error) {
	words := strings.Split(line, " ")
	if len(words) != 4 || words[0] != "key" {
		return nil, fmt.Errorf("a line %q is invalid", "key")
	}

	secret, err := hex.DecodeString(words[3])
	if err != nil {
		return nil, fmt.Errorf("key %q is not hex", clip(words[1]))
	}

	for _, state := range [...]State{Active, Retiring} {
		if words[2] == state.String() {
			return newDataKey(secret, state)
		}
	}
	return nil, fmt.Errorf("key %q: %w: state %q", clip(words[1]), ErrUnknownFormat, clip(words[2]))
}

// clip truncates s for use in an error message, so that the message cannot reveal a whole key.
func clip(s string) string {
	return safetext.CutText(s, 16, "…")
}
