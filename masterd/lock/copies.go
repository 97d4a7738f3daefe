package lock

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/input/recipients"
	"rolekey/rpc"
	"rolekey/seal"
)

// indexName is the file in the folder of copies that says what they are of. No person has
// such a name.
const indexName = ".index"

// index says which lock key the copies are of, and for which keys of which people.
type index struct {
	Lock       string                    `json:"lock"` // id of the lock key
	Generation uint64                    `json:"generation"`
	Recipients map[string]cluster.Digest `json:"recipients"`
}

// readIndex returns an empty index if the folder has no readable one.
func readIndex(dir string) (ix index) {
	if ok, err := atomicfile.ReadJSON(filepath.Join(dir, indexName), &ix); !ok || err != nil {
		return index{}
	}
	return ix
}

// excludes reports whether the order lacks somebody who has a copy. A person with another key
// counts as another person.
func (ix *index) excludes(o rpc.LockOrder) bool {
	for name, digest := range ix.Recipients {
		if !slices.ContainsFunc(o.Recipients, func(r rpc.LockRecipient) bool { return r.Name == name && digestOf(r) == digest }) {
			return true
		}
	}
	return false
}

func digestOf(r rpc.LockRecipient) cluster.Digest { return cluster.DigestOf([]byte(r.Key)) }

// maxCopy is more than any encrypted copy of a lock key needs.
const maxCopy = 1 << 20

// seenCopy identifies the content of a person's copy. masterd cannot decrypt a copy, so it can only
// notice that the file has changed.
type seenCopy struct {
	lock    string // the ID of the lock key
	content cluster.Digest
}

// readCopy returns a person's copy of the lock key with the ID lock. It fails if the file is
// incomplete, or has changed since addCopies saw it.
func (l *Lock) readCopy(dir, lock, name string) ([]byte, error) {
	path := filepath.Join(dir, name)
	text, err := atomicfile.ReadPlain(path, maxCopy)
	if err != nil {
		return nil, err
	}

	seen := l.seen[name]
	hasChanged := seen.lock == lock && seen.content != cluster.DigestOf(text)
	if hasChanged || !recipients.IsWhole(text) {
		return nil, cluster.Errorf(cluster.CodeConflict, "the encrypted lock key in %s is damaged", path).
			WithHint("gnt-cluster verify names the remedy")
	}
	return text, nil
}

// addCopies writes the copies of a lock key that are missing or damaged, and then
// the index. It leaves out people whose key cannot be used, as long as anybody has a copy.
func (l *Lock) addCopies(dir string, key seal.LockKey, ctx seal.Context, ix index, o rpc.LockOrder) error {
	next := index{Lock: key.ID().String(), Generation: o.Generation, Recipients: maps.Clone(ix.Recipients)}
	if next.Recipients == nil {
		next.Recipients = map[string]cluster.Digest{}
	}

	for _, r := range o.Recipients {
		if _, has := next.Recipients[r.Name]; has {
			if text, err := l.readCopy(dir, next.Lock, r.Name); err == nil {
				l.seen[r.Name] = seenCopy{next.Lock, cluster.DigestOf(text)}
				continue
			}
		}

		text, err := encrypt(r, key.Text(ctx))
		if err != nil {
			l.cfg.Log.Error("somebody cannot unlock this node", zap.String("name", r.Name), zap.Error(err))
			continue
		}
		if err := l.write(filepath.Join(dir, r.Name), text); err != nil {
			return err
		}
		next.Recipients[r.Name] = digestOf(r)
		l.seen[r.Name] = seenCopy{next.Lock, cluster.DigestOf(text)}
	}

	if len(next.Recipients) == 0 {
		return errors.New("nobody could unlock this node")
	}
	if len(next.Recipients) == len(ix.Recipients) {
		return nil
	}

	if err := l.cfg.Step("write index"); err != nil {
		return err
	}
	return atomicfile.WriteJSON(filepath.Join(dir, indexName), next)
}

func (l *Lock) write(path string, text []byte) error {
	if err := l.cfg.Step("write copy"); err != nil {
		return err
	}
	return atomicfile.Write(path, text, atomicfile.Durable(0o600))
}

func encrypt(r rpc.LockRecipient, key cluster.Secret) ([]byte, error) {
	if !isName(r.Name) {
		return nil, fmt.Errorf("%q is no name", r.Name)
	}
	to, err := recipients.Parse(r.Key)
	if err != nil {
		return nil, err
	}
	return recipients.Encrypt([]recipients.Recipient{to.At(time.Now())}, key)
}

// isName reports whether a name can be that of a copy.
func isName(name string) bool {
	return name != "" && !strings.HasPrefix(name, ".") && !strings.ContainsAny(name, "/\x00")
}

// copies returns the folder with the copies of the key that locks the keyring on disk.
func (l *Lock) copies() (dir string, ix index, err error) {
	id, locked, err := seal.LockID(l.cfg.Paths.Keyring())
	if err != nil && !errors.Is(err, seal.ErrKeyringMissing) {
		return "", ix, err
	}
	if !locked {
		return "", ix, cluster.Errorf(cluster.CodeNotFound, "this node has no lock key: the cluster does not lock its candidates, or this is none")
	}
	for _, dir := range []string{l.cfg.Paths.UnlockDir(), l.cfg.Paths.NextUnlockDir()} {
		if ix := readIndex(dir); ix.Lock == id.String() {
			return dir, ix, nil
		}
	}
	return "", ix, cluster.Errorf(cluster.CodeNotFound, "the encrypted copies of this node's lock key are missing from %s", l.cfg.Paths.UnlockDir())
}

// People returns the names of those who can unlock this node.
func (l *Lock) People() []string {
	_, ix, _ := l.copies() // without copies there is nobody
	return slices.Sorted(maps.Keys(ix.Recipients))
}

// Sealed returns a person's copy of the lock key, or all usable copies if the name is "*". It fails
// if it has none to return.
func (l *Lock) Sealed(name string) ([][]byte, error) {
	dir, ix, err := l.copies()
	if err != nil {
		return nil, err
	}

	names := slices.Sorted(maps.Keys(ix.Recipients))
	if name != "*" {
		if _, has := ix.Recipients[name]; !has {
			return nil, cluster.Errorf(cluster.CodeNotFound, "%.64q cannot unlock this node", name).WithHint("these can: %s", strings.Join(names, ", "))
		}
		names = []string{name}
	}

	var out [][]byte
	var lastErr error
	for _, name := range names {
		text, err := l.readCopy(dir, ix.Lock, name)
		if err != nil {
			lastErr = err
			continue
		}
		out = append(out, text)
	}

	if len(out) == 0 {
		return nil, lastErr
	}
	return out, nil
}
