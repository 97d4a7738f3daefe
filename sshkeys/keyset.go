package sshkeys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// Held is a private key in the folder.
type Held struct {
	Path    string
	Key     cluster.SSHKey
	Signer  ssh.Signer
	Changed time.Time // of the file
}

// Held returns the usable keys in the folder, the older one first. It leaves out
// files that hold no usable key; the next Add replaces them.
func (d KeyDir) Held() ([]Held, error) {
	var list []Held
	var errs []error
	for _, name := range []string{privateName, nextName, otherName} {
		signer, err := d.signerOf(name)
		if errors.Is(err, ErrNoKey) || errors.Is(err, errUnusable) {
			continue
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		h := Held{Path: filepath.Join(d.Path, name), Key: KeyOf(signer.PublicKey()), Signer: signer}
		if len(list) > 0 && list[0].Key.Equal(h.Key) {
			continue // it was promoted
		}
		if info, err := os.Lstat(h.Path); err == nil {
			h.Changed = info.ModTime()
		}
		list = append(list, h)
	}
	return list, errors.Join(errs...)
}

// Add stores a private key durably. The file is id if that holds no usable key.
// Otherwise it is id.next or id.other, whichever is not a second name of id. If the
// key is there already, Add changes nothing.
func (d KeyDir) Add(private cluster.Secret, node cluster.NodeID) error {
	signer, err := ParsePrivate(private)
	if err != nil {
		return err
	}

	if err := d.ensureFolder(); err != nil {
		return err
	}
	list, err := d.Held()
	if err != nil {
		return err
	}

	key := KeyOf(signer.PublicKey())
	name := privateName
	for _, h := range list {
		if h.Key.Equal(key) {
			return nil
		}
		if filepath.Base(h.Path) == privateName {
			name = nextName
			if d.holdsKey(nextName, h.Key) {
				name = otherName
			}
		}
	}

	return d.write(name, private, key, node)
}

// write stores a key. At no moment is there a public half beside a private one of
// another key: ssh would offer the public half and then fail to prove it.
func (d KeyDir) write(name string, private cluster.Secret, key cluster.SSHKey, node cluster.NodeID) error {
	if err := errors.Join(d.erase(name+".pub"), d.removeBlockingFolder(name)); err != nil {
		return err
	}
	if err := d.reportStep("ssh key is written"); err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(d.Path, name), private.Reveal(), atomicfile.Durable(0o600)); err != nil {
		return err
	}
	if err := d.reportStep("its public half is written"); err != nil {
		return err
	}
	return d.writePublicOf(name, key, node)
}

func (d KeyDir) erase(names ...string) error {
	_, remains := atomicfile.Erase(d.Path, names...)
	return errors.Join(remains...)
}

func (d KeyDir) reportStep(name string) error {
	if d.Step == nil {
		return nil
	}
	return d.Step(name)
}

// holdsKey reports whether a file holds a private key.
func (d KeyDir) holdsKey(name string, k cluster.SSHKey) bool {
	signer, err := d.signerOf(name)
	return err == nil && k.Equal(KeyOf(signer.PublicKey()))
}

// listOtherNames returns the paths of a key's additional names, and of their public halves.
func (d KeyDir) listOtherNames(h Held) (names []string) {
	for _, name := range []string{nextName, otherName} {
		if name != filepath.Base(h.Path) && d.holdsKey(name, h.Key) {
			names = append(names, name, name+".pub")
		}
	}
	return names
}

// Keep destroys all keys in the folder except those listed. If that destroys id,
// the next key becomes id. It returns what it removed, and one error for each file
// that remains.
func (d KeyDir) Keep(keep []cluster.SSHKey, node cluster.NodeID) (removed []string, remains []error) {
	list, err := d.Held()
	if err != nil {
		return nil, []error{err}
	}

	wanted := func(h Held) bool {
		return slices.ContainsFunc(keep, h.Key.Equal)
	}
	for _, h := range list {
		if wanted(h) {
			continue
		}

		names := d.listOtherNames(h) // first: what is left after a crash must not look like the next key
		if filepath.Base(h.Path) != privateName || len(list) < 2 || !wanted(list[1]) {
			names = append(names, filepath.Base(h.Path), filepath.Base(h.Path)+".pub")
		} // else the rename below replaces it

		if err := d.reportStep("ssh key is removed"); err != nil {
			return removed, append(remains, err)
		}
		gone, left := atomicfile.Erase(d.Path, names...)
		removed = append(removed, gone...)
		remains = append(remains, left...)
	}

	last := len(list) - 1
	if last < 0 || filepath.Base(list[last].Path) == privateName || !wanted(list[last]) || (last == 1 && wanted(list[0])) {
		return removed, remains
	}

	if err := d.promote(list[last], node); err != nil {
		return removed, append(remains, err)
	}
	if last == 1 {
		removed = append(removed, list[0].Path)
	}
	return removed, remains
}

// promote renames the next key to id. This single step also destroys the key that
// was id; its public half is removed first.
//
// The key keeps its other name until that is needed for a new key. ssh reads a
// private key only when the server asks for it. So a login that is under way must
// still find the key at the path that ssh offered.
func (d KeyDir) promote(h Held, node cluster.NodeID) error {
	if err := d.reportStep("public half of the old ssh key is removed"); err != nil {
		return err
	}

	link := atomicfile.TempName(d.PrivateFile())
	if err := errors.Join(d.erase(publicName, filepath.Base(link)), d.removeBlockingFolder(privateName)); err != nil {
		return err
	}
	if err := os.Link(h.Path, link); err != nil {
		link = h.Path // a file system without links
	}

	if err := d.reportStep("ssh key takes the place of the old one"); err != nil {
		return err
	}
	if err := os.Rename(link, d.PrivateFile()); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(d.Path); err != nil {
		return err
	}

	if err := d.reportStep("its public half is written anew"); err != nil {
		return err
	}
	return d.writePublicOf(privateName, h.Key, node)
}

// Tidy finishes what a crash interrupted. If there is a key but no id, the key
// becomes id. Public halves that do not belong to their private ones are written
// again.
func (d KeyDir) Tidy(node cluster.NodeID) error {
	err := atomicfile.RemoveTemp(d.Path)
	list, heldErr := d.Held()
	if err = errors.Join(err, heldErr); err == nil && len(list) == 1 && list[0].Path != d.PrivateFile() {
		err = d.promote(list[0], node)
	}
	for _, name := range []string{privateName, nextName, otherName} {
		switch signer, readErr := d.signerOf(name); {
		case err != nil:
		case readErr == nil:
			err = d.writePublicOf(name, KeyOf(signer.PublicKey()), node)
		case exists(filepath.Join(d.Path, name+".pub")):
			err = d.erase(name + ".pub")
		}
	}
	if err != nil {
		return fmt.Errorf("tidy ssh keys: %w", err)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Publish writes the public halves of at most two keys that are only in memory, and
// returns their paths in the same order. A key keeps its file name: ssh reads its
// configuration first and these files later, so a login that is under way must find
// the same key there. Without the agent ssh takes such a file for a private key,
// and complains that others can read it.
func (d KeyDir) Publish(keys []cluster.SSHKey, node cluster.NodeID) ([]string, error) {
	names := d.agentNames(keys)
	var errs []error
	for _, name := range []string{agentPublic, agentNext} {
		if slices.Contains(names, name) {
			continue
		}
		if err := os.Remove(filepath.Join(d.Path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	var paths []string
	for i, name := range names {
		if err := errors.Join(d.ensureFolder(), d.writePublic(name, keys[i], node, 0o600)); err != nil {
			errs = append(errs, err)
			continue
		}
		paths = append(paths, filepath.Join(d.Path, name))
	}
	return paths, errors.Join(errs...)
}

// agentNames chooses a name for each of the first two keys.
func (d KeyDir) agentNames(keys []cluster.SSHKey) []string {
	keys = keys[:min(len(keys), 2)]
	names := make([]string, len(keys))
	free := []string{}
	for _, name := range []string{agentPublic, agentNext} {
		i := -1
		if line, err := os.ReadFile(filepath.Join(d.Path, name)); err == nil {
			has, err := ParsePublicLine(line)
			i = slices.IndexFunc(keys, func(k cluster.SSHKey) bool { return err == nil && k.Equal(has) })
		}
		if i < 0 || names[i] != "" {
			free = append(free, name)
		} else {
			names[i] = name
		}
	}
	for i := range names {
		if names[i] == "" {
			names[i], free = free[0], free[1:]
		}
	}
	return names
}
