package vcluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"rolekey/internal/paths"
)

// stop ends the daemons like a service manager.
func (n *Node) stop() {
	if n.run == nil {
		return
	}
	n.run.cancel()
	n.run.ended.Wait()
	n.run = nil
}

// Stop shuts the daemons down cleanly.
func (n *Node) Stop() { n.stop() }

// Crash has the effect of kill -9 for both daemons at this moment. It copies the disk
// while every goroutine is waiting, and Start uses the copy. So nothing that the daemons
// do during their shutdown reaches the disk or the network.
func (n *Node) Crash() {
	n.c.t.Helper()
	n.c.crashNodes(n)
}

func (c *Cluster) crashNodes(nodes ...*Node) {
	c.t.Helper()
	c.awaitIdle()
	old := map[*Node]string{}
	for _, n := range nodes {
		if n.run == nil {
			c.t.Fatalf("%s is down already", n.Short())
		}
		old[n] = n.at.Root
		n.newRoot()
		c.must(n.small.prepared(func() error { return copyTree(old[n], n.at.Root) }))
	}
	for _, n := range nodes {
		n.socks.host.Stop() // first, so that no command gets an answer that the disk does not know
		n.Host.Stop()
		close(*n.killed.Load())
	}
	for _, n := range nodes {
		n.stop()
		c.must(n.small.prepared(func() error { return os.RemoveAll(old[n]) }))
	}
}

// Restart crashes the node and starts it again at once.
func (n *Node) Restart() {
	n.c.t.Helper()
	n.Crash()
	n.Start()
}

// PowerOff is a crash that other nodes do not notice: the node is cut off first, and
// remains so until Heal. It loses its memory and what it has not synced.
func (n *Node) PowerOff() {
	n.c.t.Helper()
	n.c.Partition(n)
	n.c.CutPower(n)
}

// Reboot cuts the power of the machine, and starts it again.
func (n *Node) Reboot() {
	n.c.t.Helper()
	n.c.CutPower(n)
	n.Start()
}

// loseMemory empties the folder that is in memory on a real machine, and starts the boot clock and the
// services again.
func (n *Node) loseMemory() {
	n.resetBootClock()
	n.Systemd.Reboot()
	n.c.must(n.small.prepared(func() error { return os.RemoveAll(n.at.In("/run")) }))
}

// Backup copies the node's disk.
func (n *Node) Backup(name string) string {
	n.c.t.Helper()
	n.c.awaitIdle()
	to := filepath.Join(n.c.dir, name)
	n.c.must(copyTree(n.at.Root, to))
	return to
}

// RestoreMasterd replaces masterd's files by those of a backup. The node must be down.
func (n *Node) RestoreMasterd(backup string) {
	n.c.t.Helper()
	if n.run != nil {
		n.c.t.Fatalf("%s runs", n.Short())
	}
	dir := n.at.MasterdDir()
	rel, err := filepath.Rel(n.at.Root, dir)
	n.c.must(err)
	n.c.must(os.RemoveAll(dir))
	n.c.must(copyTree(filepath.Join(backup, rel), dir))
}

// PutBack replaces the whole disk by a backup, except the logs. The node must be down.
func (n *Node) PutBack(backup string) {
	n.c.t.Helper()
	if n.run != nil {
		n.c.t.Fatalf("%s runs", n.Short())
	}
	n.c.must(n.small.prepared(func() error {
		logs, old := n.at.LogDir(), n.at.Root
		n.newRoot()
		n.c.must(copyTree(backup, n.at.Root))
		n.c.must(os.RemoveAll(n.at.LogDir()))
		n.c.must(os.Rename(logs, n.at.LogDir()))
		n.loseMemory()
		n.cache.takeDirty()
		return os.RemoveAll(old)
	}))
}

// copyTree copies folders, links, and regular files with their modes and times.
func copyTree(from, to string) error {
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		target := filepath.Join(to, rel)
		switch {
		case d.IsDir():
			return os.MkdirAll(target, info.Mode().Perm())
		case info.Mode().IsRegular():
			return copyFile(path, target, info)
		case info.Mode().Type() == fs.ModeSymlink:
			to, err := os.Readlink(path)
			return errors.Join(err, os.Symlink(to, target))
		default:
			return fmt.Errorf("%s is no file, directory or link", path)
		}
	})
	if err != nil {
		return fmt.Errorf("copy %s: %w", from, err)
	}
	return moveKeyFileList(from, to)
}

// moveKeyFileList adapts noded's list of key files to the copy of a disk. On a real machine the
// paths stay the same. Here noded would take the old ones for files that sshd may still read.
func moveKeyFileList(from, to string) error {
	path := filepath.Join(paths.Layout{Root: to}.NodeDir(), "authorized_keys_files")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, bytes.ReplaceAll(text, []byte(from+"/"), []byte(to+"/")), 0o600)
}

func copyFile(from, to string, info fs.FileInfo) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, io.NewSectionReader(in, 0, findEndOfData(in)))
	if err = errors.Join(err, out.Truncate(info.Size()), out.Chmod(info.Mode().Perm()), out.Close()); err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		if err := os.Chown(to, int(st.Uid), int(st.Gid)); err != nil {
			return err
		}
	}
	return os.Chtimes(to, info.ModTime(), info.ModTime())
}

// findEndOfData returns where the last hole of a file begins. That hole is nearly all of raft's database.
func findEndOfData(f *os.File) (end int64) {
	for {
		data, err := f.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return end
		}
		if end, _ = f.Seek(data, unix.SEEK_HOLE); err != nil || end <= data {
			return math.MaxInt64 // the file system does not tell
		}
	}
}
