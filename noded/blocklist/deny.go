package blocklist

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// This file keeps the list of people whom the local administrator has blocked on this node, regardless
// of the map. Such a block is called a denial. Denials are meant for a cluster that has lost the
// majority of its voters, and therefore cannot remove a person.
//
// A denial applies to SSH keys, so a person cannot evade it by using another name. Only the local
// administrator can lift a denial. If a map could do so, whoever controls the master could restore the
// access by removing and re-adding the person.

// DenialsFile is the name of the file in the node directory that stores the denials. Its format is described
// in noded/identity/README.rst.
const DenialsFile = "denied.json"

// denialsFormat is the format version of denied.json.
const denialsFormat = 1

// maxKeys limits the total number of denied keys, so that the file never becomes too large to be read
// back.
const maxKeys = 500

type content struct {
	Format  int          `json:"format"`
	Cluster cluster.UUID `json:"cluster"`
	Denied  []rpc.Denial `json:"denied"`
}

// Denials are the people whom this node refuses. All methods may be called concurrently.
type Denials struct {
	path    string
	cluster cluster.UUID

	mu   sync.Mutex // serializes changes; reading Denials.held needs no lock
	held atomic.Pointer[[]rpc.Denial]
}

// OpenDenials loads the denials for cluster id from the node directory dir, if there are any. An unreadable
// file is an error, because ignoring it would silently restore the denied people's access.
func OpenDenials(dir string, id cluster.UUID) (*Denials, error) {
	d := &Denials{path: filepath.Join(dir, DenialsFile), cluster: id}

	var f content
	ok, err := atomicfile.ReadFormat(d.path, denialsFormat, &f)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read denials: %w", err)
	case ok && f.Format != denialsFormat:
		return nil, fmt.Errorf("read denials: %s has format %d, want %d", d.path, f.Format, denialsFormat)
	case f.Cluster != id: // there is no file, or it is from another cluster
		f.Denied = nil
	}

	d.held.Store(&f.Denied)
	return d, nil
}

// List returns the denials. The caller must not change them.
func (d *Denials) List() []rpc.Denial { return *d.held.Load() }

// Find returns the denial of a person.
func (d *Denials) Find(name string) (rpc.Denial, bool) {
	list := d.List()
	if i := findName(list, name); i >= 0 {
		return list[i], true
	}
	return rpc.Denial{}, false
}

func findName(list []rpc.Denial, name string) int {
	return slices.IndexFunc(list, func(x rpc.Denial) bool { return x.Name == name })
}

// Filter returns the given list of people without the denied keys. A person who is left without a key
// is omitted. Filter does not modify the slice people.
func (d *Denials) Filter(people []sshkeys.Person) []sshkeys.Person {
	denials := d.List()
	if len(denials) == 0 {
		return people
	}
	var out []sshkeys.Person
	for _, p := range people {
		p.Keys = slices.DeleteFunc(slices.Clone(p.Keys), func(k cluster.SSHKey) bool { return rpc.IsDenied(denials, sshkeys.Fingerprint(k)) })
		if len(p.Keys) > 0 {
			out = append(out, p)
		}
	}
	return out
}

// Add denies the given keys of the named person, in addition to any that are already denied. It changes
// only the list in memory, so that a full or hung disk cannot prevent the denial. Call Save afterwards.
func (d *Denials) Add(name string, keys []cluster.SSHKey, now time.Time) (changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := slices.Clone(d.List())
	i := findName(next, name)
	if i < 0 {
		i = len(next)
		next = append(next, rpc.Denial{Name: name})
	}

	prints := slices.Clone(next[i].Keys)
	for _, k := range keys {
		if p := sshkeys.Fingerprint(k); !slices.Contains(prints, p) {
			prints = append(prints, p)
			next[i].Since = now
			changed = true
		}
	}
	next[i].Keys = prints

	if countKeys(next) > maxKeys {
		return false, cluster.Errorf(cluster.CodeTooLarge, "this node cannot deny more than %d keys", maxKeys).
			WithHint("if a denied person was removed, end that denial: noded deny --undo NAME")
	}
	d.held.Store(&next)
	return changed, nil
}

func countKeys(list []rpc.Denial) (n int) {
	for _, x := range list {
		n += len(x.Keys)
	}
	return n
}

// Save writes the denials to the disk.
func (d *Denials) Save() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.writeFile(d.List())
}

// Remove lifts the denial of the named person. The change takes effect only after it has been saved to
// disk.
func (d *Denials) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := slices.Clone(d.List())
	i := findName(next, name)
	if i < 0 {
		return cluster.Errorf(cluster.CodeNotFound, "%.64q is not denied on this node", name).WithHint("noded deny lists who is")
	}

	next = slices.Delete(next, i, i+1)
	if err := d.writeFile(next); err != nil {
		return err
	}
	d.held.Store(&next)
	return nil
}

func (d *Denials) writeFile(list []rpc.Denial) error {
	return atomicfile.WriteJSON(d.path, content{denialsFormat, d.cluster, list})
}
