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

// foreignCache has the keys that others have written, for each file while its bytes stay the same.
// Every report needs them several times, and a file may have 100,000.
type foreignCache struct {
	mu    sync.Mutex // held while a file is parsed, so that it is parsed once
	files map[string]*foreignKeys
}

type foreignKeys struct {
	digest [sha256.Size]byte
	own    int            // the number of the cluster's keys, which also depends on the history
	zone   *time.Location // of sshd; nil: no key expires
	keys   []sshkeys.ForeignKey
}

// listForeignKeys returns the keys in the lines of others. The caller must not change the list.
func (f *Files) listForeignKeys(path string, owner sshkeys.Owner, text []byte) []sshkeys.ForeignKey {
	const maxFiles = 32
	next := &foreignKeys{digest: sha256.Sum256(text), own: len(owner.ListOwnKeys(text))}
	findZone := sync.OnceValue(f.cfg.SSHD.Zone) // it reads a dozen files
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

// selectUnrestricted returns what [sshkeys.UnrestrictedKeys] does.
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
