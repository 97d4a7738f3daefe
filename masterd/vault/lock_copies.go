package vault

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

// indexName is the name of the index file in the directory that holds the encrypted copies of the lock
// key. The copies are named after people, whose names never begin with a dot.
const indexName = ".index"

// index describes a directory of encrypted copies of a lock key. It identifies the lock key and, for
// each person, the public key to which that person's copy is encrypted.
type index struct {
	Lock       string                    `json:"lock"` // ID of the lock key
	Generation uint64                    `json:"generation"`
	Recipients map[string]cluster.Digest `json:"recipients"`
}

// readIndex reads the index file in dir. It returns an empty index if the file is missing or
// unreadable.
func readIndex(dir string) (ix index) {
	if ok, err := atomicfile.ReadJSON(filepath.Join(dir, indexName), &ix); !ok || err != nil {
		return index{}
	}
	return ix
}

// excludes reports whether somebody who has a copy of the lock key is missing from o.Recipients. A
// person whose recipient key has changed is treated as missing.
func (ix *index) excludes(o rpc.LockOrder) bool {
	for name, digest := range ix.Recipients {
		if !slices.ContainsFunc(o.Recipients, func(r rpc.LockRecipient) bool { return r.Name == name && digestOf(r) == digest }) {
			return true
		}
	}
	return false
}

func digestOf(r rpc.LockRecipient) cluster.Digest { return cluster.DigestOf([]byte(r.Key)) }

// maxCopy is the size limit, in bytes, for reading an encrypted copy of a lock key. Valid copies are
// smaller.
const maxCopy = 1 << 20

// seenCopy records the hash of a person's encrypted copy of the lock key. masterd cannot decrypt the
// copy to check it, so it can only notice that the file has changed.
type seenCopy struct {
	lock    string // the ID of the lock key
	content cluster.Digest
}

// readCopy reads the named person's encrypted copy of the lock key from dir. lock is the ID of that
// key. It fails if the file is incomplete, or has changed since addCopies recorded its hash.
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

// addCopies makes sure that dir has a copy of key, encrypted to each of o.Recipients. It writes the
// copies that are missing or damaged, and then updates the index, whose current content is ix. A person
// whose recipient key is unusable is skipped, but it is an error if nobody has a copy.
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

// isName reports whether a person's name is safe to use as the file name of an encrypted copy.
func isName(name string) bool {
	return name != "" && !strings.HasPrefix(name, ".") && !strings.ContainsAny(name, "/\x00")
}

// copies finds the encrypted copies of the key that currently locks the keyring on disk. It returns the
// directory with these copies, and the index of that directory.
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

// People returns the sorted names of the people who can unlock this node.
func (l *Lock) People() []string {
	_, ix, _ := l.copies() // on error the index is empty, so nobody is listed
	return slices.Sorted(maps.Keys(ix.Recipients))
}

// Sealed returns the named person's encrypted copy of the lock key, or all undamaged copies if name is
// "*". It returns an error if there is no such copy.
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
