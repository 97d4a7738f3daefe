package sshfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/selinux"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// A node that has keys in a file puts a presence file beside it: an empty file whose name says which file,
// cluster and node. Whoever sees the presence file of another node shares the folder with it.
//
// A presence file may be left over, for example in a copy of the folder. So nodes that see each other's
// presence files renew their own, and delete those that nobody renews. Each compares only times of its own
// clock. A node that is alone writes its presence file once.
const (
	presenceRenewal = time.Minute
	presenceLife    = 5 * time.Minute // longer than a renewal and the attribute cache of NFS
)

var presenceName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\.(.+)\.rolekey-([0-9a-f-]{36})-([0-9a-f-]{36})$`)
})

// presenceFile says that a node writes a key file.
type presenceFile struct {
	file          string
	cluster, node cluster.UUID
}

func (m presenceFile) path() string {
	return filepath.Join(filepath.Dir(m.file), fmt.Sprintf(".%s.rolekey-%s-%s", filepath.Base(m.file), m.cluster, m.node))
}

// listForeignPresence returns the presence files of other nodes than own in a folder.
func listForeignPresence(dir string, own cluster.NodeID) (list []presenceFile, err error) {
	entries, err := os.ReadDir(dir)
	if isMissing(err) {
		return nil, nil
	}
	for _, e := range entries {
		if part := presenceName().FindStringSubmatch(e.Name()); part != nil {
			id, errID := cluster.ParseUUID(part[2])
			node, errNode := cluster.ParseUUID(part[3])
			if errID == nil && errNode == nil && node != own {
				list = append(list, presenceFile{filepath.Join(dir, part[1]), id, node})
			}
		}
	}
	return list, err
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// ListSharedFiles returns the files that sshd reads, and that other nodes of the cluster write.
func ListSharedFiles(set *sshd.Settings, id cluster.UUID, own cluster.NodeID) (list []rpc.SharedFile, err error) {
	return selectShared(set.Reads(), id, own)
}

func selectShared(paths []string, id cluster.UUID, own cluster.NodeID) (list []rpc.SharedFile, err error) {
	for _, path := range paths {
		nodes, dirErr := listOtherWriters(path, id, own)
		if dirErr != nil {
			err = errors.Join(err, fmt.Errorf("find out whether %s is shared: %w", path, dirErr))
		}
		if len(nodes) > 0 {
			list = append(list, rpc.SharedFile{File: path, Nodes: nodes})
		}
	}
	return list, err
}

func listOtherWriters(path string, id cluster.UUID, own cluster.NodeID) (nodes []cluster.NodeID, err error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	presenceFiles, err := listForeignPresence(filepath.Dir(path), own)
	for _, m := range presenceFiles {
		if m.file == path && m.cluster == id {
			nodes = append(nodes, m.node)
		}
	}
	return nodes, err
}

// presenceKeeper keeps the presence files of this node.
type presenceKeeper struct {
	cfg     *Config
	renewed map[string]time.Time      // by key file
	seen    map[presenceFile]sighting // presence files of others
}

// sighting is the modification time of a presence file, and since when this node has seen it.
type sighting struct{ modified, since time.Time }

func (k *presenceKeeper) describeOwn(file string) presenceFile {
	return presenceFile{file, k.cfg.Cluster, k.cfg.Node}
}

// keepPresence puts a presence file beside a key file. first says that this node has not written the file before: it then deletes
// the presence files that it finds, which may be those of its former identity. Nodes that share the folder
// put theirs back.
func (k *presenceKeeper) keepPresence(file string, first bool) {
	others, _ := listForeignPresence(filepath.Dir(file), k.cfg.Node) // RootKeys reports the error
	k.deleteUnrenewed(others, first)
	path := k.describeOwn(file).path()
	now := k.cfg.Now()
	_, err := os.Lstat(path)
	if due := len(others) > 0 && now.Sub(k.renewed[file]).Abs() >= presenceRenewal; err == nil && !due {
		return
	}
	k.renewed[file] = now
	if err := touchFile(path, now); err != nil {
		k.cfg.Log.Debug("other nodes cannot see whether this one shares their key file", zap.Error(err))
	}
}

func touchFile(path string, now time.Time) error {
	h, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	selinux.LabelNew(path)
	return errors.Join(h.Close(), os.Chtimes(path, now, now))
}

// deleteUnrenewed deletes the presence files that have not changed for presenceLife, or all of them.
func (k *presenceKeeper) deleteUnrenewed(presenceFiles []presenceFile, all bool) {
	for _, m := range presenceFiles {
		info, err := os.Lstat(m.path())
		if err != nil {
			continue
		}
		if !k.seen[m].modified.Equal(info.ModTime()) {
			k.seen[m] = sighting{info.ModTime(), k.cfg.Now()}
		}
		if all || k.cfg.Now().Sub(k.seen[m].since) >= presenceLife {
			_ = os.Remove(m.path()) // a presence file that stays is reported
			delete(k.seen, m)
		}
	}
}

// deletePresence deletes this node's presence files of the files, except those in keep.
func (k *presenceKeeper) deletePresence(files, keep []string) {
	for _, file := range files {
		if !slices.Contains(keep, file) {
			_ = os.Remove(k.describeOwn(file).path()) // mostly there is none
		}
	}
}
