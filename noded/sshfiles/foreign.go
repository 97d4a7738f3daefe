package sshfiles

import (
	"crypto/sha256"
	"reflect"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// foreignCache caches, for each key file, the parsed keys of the lines that Rolekey did not write. An
// entry is dropped when the file's content changes. Every report needs these keys several times, and a
// file may have 100,000 of them.
type foreignCache struct {
	mu    sync.Mutex // held while a file is parsed, so that it is parsed once
	files map[string]*foreignKeys
}

type foreignKeys struct {
	digest [sha256.Size]byte
	own    int            // number of the cluster's keys in the file; can change with the key history
	zone   *time.Location // sshd's time zone when the file was parsed; nil if no key has an expiry time
	keys   []sshkeys.ForeignKey
}

// listForeignKeys parses the given content of the key file at path, and returns the keys in the lines
// that Rolekey did not write. The result is cached, so the caller must not modify it.
func (f *Files) listForeignKeys(path string, owner sshkeys.Owner, text []byte) []sshkeys.ForeignKey {
	const maxFiles = 32
	next := &foreignKeys{digest: sha256.Sum256(text), own: len(owner.ListOwnKeys(text))}
	findZone := sync.OnceValue(f.cfg.SSHD.Zone) // Zone reads a dozen files, so call it at most once

	c := &f.foreign
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.files[path]; last != nil && last.digest == next.digest &&
		last.own == next.own && (last.zone == nil || reflect.DeepEqual(last.zone, findZone())) {
		return last.keys
	}

	delete(c.files, path)
	if c.files == nil || len(c.files) >= maxFiles {
		c.files = map[string]*foreignKeys{}
	}

	next.keys = owner.ListForeignKeys(text, time.UTC)
	if slices.ContainsFunc(next.keys, func(k sshkeys.ForeignKey) bool { return !k.Expires.IsZero() }) {
		next.zone = findZone()
		next.keys = owner.ListForeignKeys(text, next.zone)
	}
	c.files[path] = next
	return next.keys
}

// selectUnrestricted returns the keys for which sshkeys.ForeignKey.Unrestricted is true.
func (f *Files) selectUnrestricted(path string, text []byte) (keys []cluster.SSHKey) {
	foreign := f.listForeignKeys(path, f.owner(), text)
	keys = slices.Grow(keys, len(foreign))
	for _, k := range foreign {
		if k.Unrestricted {
			keys = append(keys, k.Key)
		}
	}
	return keys
}
