package sshfiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/bounded"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// Admitted returns keys that can log in to this node. The first result holds the nodes' keys that the
// map authorizes, and is empty once these keys have expired. The second holds the keys in
// authorized_keys lines that Rolekey did not write. If a node's key was revoked since noded started,
// the second result omits it, even if such a line has the key.
func (f *Files) Admitted(ctx context.Context, v *candmap.View) (ours []sshkeys.Authorized, foreign []cluster.SSHKey) {
	set, err := f.cfg.SSHD.Settings(ctx)
	if err != nil || v.Map == nil {
		return nil, nil
	}

	f.quick.Lock()
	until := f.keys.until
	f.quick.Unlock()
	if until.IsZero() || f.cfg.Now().Before(until) {
		ours = sshd.Authorized(v.Map.Map)
	}

	var all []cluster.SSHKey
	known := map[string]bool{}
	for _, k := range f.listForbiddenKeys(v) {
		known[string(k.Blob)] = true
	}

	for _, path := range f.listFiles(set) {
		text, err := readKeys(path)
		if err != nil {
			return ours, nil
		}

		for _, k := range f.owner().ListOwnKeys(text) {
			known[string(k.Key.Blob)] = true
		}
		for l := range f.listUnmanaged(keySource{file: set.File(path), owner: f.owner()}, text) {
			all = append(all, l.Key)
		}
	}

	return ours, slices.DeleteFunc(all, func(k cluster.SSHKey) bool { return known[string(k.Blob)] })
}

// listForbiddenKeys returns the nodes' keys that must not appear in any line of a key file: the keys
// revoked since noded started and, with ssh_reach=none, the keys of all candidates.
func (f *Files) listForbiddenKeys(v *candmap.View) []cluster.SSHKey {
	keys := f.listFormer()
	if sshd.ForbidsReach(v) {
		for _, c := range v.Map.Candidates {
			keys = append(keys, c.SSH...)
		}
	}
	return keys
}

// Written returns the keys in the cluster's block in authorized_keys. They may differ from the map: an
// earlier run of noded may have written the block, or somebody may have restored an old copy of the
// file. If an error is returned, some keys may be missing.
func (f *Files) Written(ctx context.Context) (nodes []sshkeys.Authorized, people []sshkeys.Person, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	set, err := f.recallSettings(ctx)
	if err != nil {
		return nil, nil, err
	}
	return f.readWrittenKeys(set)
}

// recallSettings returns sshd's settings. If they cannot be read, it returns fallback settings for the
// key files that an earlier run of noded wrote.
func (f *Files) recallSettings(ctx context.Context) (*sshd.Settings, error) {
	set, err := f.cfg.SSHD.Settings(ctx)
	if err == nil {
		return set, nil
	}
	set = f.guessSettings(ctx)
	if set == nil {
		return nil, err
	}
	return set, nil
}

func (f *Files) readWrittenKeys(set *sshd.Settings) (nodes []sshkeys.Authorized, people []sshkeys.Person, err error) {
	for _, path := range f.listFiles(set) {
		text, readErr := readKeys(path)
		err = errors.Join(err, readErr)
		own := f.owner().ListOwnKeys(text)
		nodes = append(nodes, groupNodes(own)...)
		people = append(people, selectPeople(own)...)
	}
	return nodes, people, err
}

// Texts returns the contents of the files that sshd reads keys from.
func Texts(set *sshd.Settings) (texts [][]byte, err error) {
	for _, path := range set.Reads() {
		text, err := readKeys(path)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}

// groupNodes groups the given keys by node, and returns one entry per node. It ignores people's keys.
func groupNodes(keys []sshkeys.OwnKey) (list []sshkeys.Authorized) {
	for _, k := range keys {
		if k.Node.IsZero() {
			continue
		}

		i := slices.IndexFunc(list, func(a sshkeys.Authorized) bool { return a.Node == k.Node })
		if i < 0 {
			i = len(list)
			list = append(list, sshkeys.Authorized{Node: k.Node})
		}

		list[i].Keys = append(list[i].Keys, k.Key)
		for _, p := range k.From {
			if !slices.Contains(list[i].From, p) {
				list[i].From = append(list[i].From, p)
			}
		}
	}
	return list
}

// selectPeople returns one Person for each given key that belongs to a person.
func selectPeople(keys []sshkeys.OwnKey) (list []sshkeys.Person) {
	for _, k := range keys {
		if k.Person != "" {
			list = append(list, sshkeys.Person{Name: k.Person, Keys: []cluster.SSHKey{k.Key}, From: k.From})
		}
	}
	return list
}

// readKeys reads an authorized_keys or known_hosts file. It treats a missing file as empty, and
// likewise a device or pipe, which sshd does not read. It may return part of the content together with
// an error.
func readKeys(path string) (_ []byte, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if isMissing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	info, err := f.Stat()
	if err != nil || info.Mode()&(fs.ModeDevice|fs.ModeNamedPipe) != 0 {
		return nil, err
	}

	text, err := bounded.ReadStart(f, sshkeys.MaxFile+1)
	if len(text) > sshkeys.MaxFile {
		err = fmt.Errorf("%s has more than %d MiB, and the rest was not read", path, sshkeys.MaxFile>>20)
	}
	return text, err
}
