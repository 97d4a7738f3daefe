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

// Held is a private key that is stored in a KeyDir.
type Held struct {
	Path    string
	Key     cluster.SSHKey
	Signer  ssh.Signer
	Changed time.Time // modification time of the key file
}

// Held returns the usable private keys in the directory, oldest first. It skips files that contain no
// usable key; the next Add replaces them.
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
			// This is the key from the file "id" again. A replacement key also stays under its old file
			// name after it has become the current key.
			continue
		}
		if info, err := os.Lstat(h.Path); err == nil {
			h.Changed = info.ModTime()
		}
		list = append(list, h)
	}

	return list, errors.Join(errs...)
}

// Add stores a private key durably, unless the directory already has it. The key is written to the file
// "id" if that has no usable key. Otherwise it is written to "id.next", or to "id.other" if "id.next"
// holds the same key as "id".
func (d KeyDir) Add(private cluster.Secret, node cluster.NodeID) error {
	signer, err := ParsePrivate(private)
	if err != nil {
		return err
	}

	if err := d.ensureDir(); err != nil {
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

// write stores a private key in the named file, and the public key in the corresponding .pub file. It
// removes the old .pub file first, so that the two files never hold different keys. ssh would otherwise
// offer a public key without having the matching private key.
func (d KeyDir) write(name string, private cluster.Secret, key cluster.SSHKey, node cluster.NodeID) error {
	if err := errors.Join(d.erase(name+".pub"), d.removeBlockingDir(name)); err != nil {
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

// holdsKey reports whether the named file contains the private key for k.
func (d KeyDir) holdsKey(name string, k cluster.SSHKey) bool {
	signer, err := d.signerOf(name)
	return err == nil && k.Equal(KeyOf(signer.PublicKey()))
}

// listOtherNames returns the names of the other files in the directory that contain the same key as h,
// and the names of their .pub files.
func (d KeyDir) listOtherNames(h Held) (names []string) {
	for _, name := range []string{nextName, otherName} {
		if name != filepath.Base(h.Path) && d.holdsKey(name, h.Key) {
			names = append(names, name, name+".pub")
		}
	}
	return names
}

// Keep destroys all keys in the directory except the given ones. If the key in the file "id" is
// destroyed, the remaining key takes over that file name. Keep returns the paths that it removed, and
// one error for each file that it could not remove.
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

		// Remove the key's other links first. If a crash left only such a link, it would be mistaken
		// for the replacement key.
		names := d.listOtherNames(h)
		if filepath.Base(h.Path) != privateName || len(list) < 2 || !wanted(list[1]) {
			names = append(names, filepath.Base(h.Path), filepath.Base(h.Path)+".pub")
		} // otherwise h is in the file "id", which d.promote overwrites below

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

// promote makes h the current key. It creates a hard link to h's file, and renames the link to "id".
// The rename destroys the previous key; that key's .pub file is removed first.
//
// h also stays at its old path until that file name is needed for a new key. A login in progress may
// still need the old path, because ssh reads a private key only after the server has accepted the
// public key.
func (d KeyDir) promote(h Held, node cluster.NodeID) error {
	if err := d.reportStep("public half of the old ssh key is removed"); err != nil {
		return err
	}

	link := atomicfile.TempName(d.PrivateFile())
	if err := errors.Join(d.erase(publicName, filepath.Base(link)), d.removeBlockingDir(privateName)); err != nil {
		return err
	}
	if err := os.Link(h.Path, link); err != nil {
		link = h.Path // the file system may lack hard links, so rename the file itself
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

// Tidy cleans up the key directory after a crash. If the only key is not in the file "id", Tidy puts it
// there. It also rewrites .pub files that do not match their private keys.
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

// Publish writes public key files for up to two keys of the in-memory SSH agent. It returns the paths
// in the order of the keys.
//
// A key that already has a file stays in that file. A login in progress may have read the path from
// ssh's configuration, and must still find the same key there. The files have mode 0600: if the agent
// is unavailable, ssh treats the files as private keys, and complains if they are readable by others.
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
		if err := errors.Join(d.ensureDir(), d.writePublic(name, keys[i], node, 0o600)); err != nil {
			errs = append(errs, err)
			continue
		}
		paths = append(paths, filepath.Join(d.Path, name))
	}
	return paths, errors.Join(errs...)
}

// agentNames assigns a public key file name to each of the first two keys. A key that already has a
// file keeps that name.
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
