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

// Presence files detect key files that several nodes share, for example over NFS. A node that writes
// keys to a file creates an empty file beside it, whose name identifies the key file, the cluster and
// the node. A node that sees another node's presence file shares the directory with it.
//
// A presence file may be a leftover, for example in a copied directory. So nodes that see each other's
// presence files touch their own every presenceRenewal, and delete any that stays unchanged for
// presenceLife. Each node measures this on its own clock. A node that is alone writes its presence file
// only once.
const (
	presenceRenewal = time.Minute
	presenceLife    = 5 * time.Minute // must exceed presenceRenewal plus the time that NFS caches attributes
)

var presenceName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\.(.+)\.rolekey-([0-9a-f-]{36})-([0-9a-f-]{36})$`)
})

// presenceFile identifies an empty marker file, which shows that a certain node writes the key file
// beside it.
type presenceFile struct {
	file          string
	cluster, node cluster.UUID
}

func (m presenceFile) path() string {
	return filepath.Join(filepath.Dir(m.file), fmt.Sprintf(".%s.rolekey-%s-%s", filepath.Base(m.file), m.cluster, m.node))
}

// listForeignPresence returns the presence files in dir, except those of the given node. A presence
// file is a marker which shows that a certain node writes a key file in that directory.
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

// ListSharedFiles returns those key files of this machine's sshd that other nodes of the given cluster
// write. The parameter own is this node's ID.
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

// presenceKeeper maintains this node's presence files, the markers that show other nodes which key
// files it writes.
type presenceKeeper struct {
	cfg     *Config
	renewed map[string]time.Time                 // when this node last touched its presence file, by key file path
	seen    map[presenceFile]presenceObservation // the last observed state of other nodes' presence files
}

// presenceObservation holds the modification time of another node's presence file, and the local time at which
// this node first saw that value.
type presenceObservation struct{ modified, since time.Time }

func (k *presenceKeeper) describeOwn(file string) presenceFile {
	return presenceFile{file, k.cfg.Cluster, k.cfg.Node}
}

// keepPresence creates or renews this node's presence file, a marker which shows that the node writes
// the given key file.
//
// The parameter first is true if this node writes that key file for the first time. In that case,
// all other nodes' presence files in the directory are deleted, because they may be left over from
// when this machine had another node ID. Nodes that really share the directory recreate their
// presence files.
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

// deleteUnrenewed deletes each of presenceFiles that has not been modified for presenceLife. If all is
// true, it deletes them regardless of age.
func (k *presenceKeeper) deleteUnrenewed(presenceFiles []presenceFile, all bool) {
	for _, m := range presenceFiles {
		info, err := os.Lstat(m.path())
		if err != nil {
			continue
		}

		if !k.seen[m].modified.Equal(info.ModTime()) {
			k.seen[m] = presenceObservation{info.ModTime(), k.cfg.Now()}
		}
		if all || k.cfg.Now().Sub(k.seen[m].since) >= presenceLife {
			_ = os.Remove(m.path()) // if this fails, the key file is still reported as shared
			delete(k.seen, m)
		}
	}
}

// deletePresence deletes the marker files which show that this node writes the key files in the first
// list. It skips the key files that are also in the second list.
func (k *presenceKeeper) deletePresence(files, keep []string) {
	for _, file := range files {
		if !slices.Contains(keep, file) {
			_ = os.Remove(k.describeOwn(file).path()) // usually the file does not exist
		}
	}
}
