package sshfiles

import (
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"rolekey/sshkeys"
)

// explainFixed returns the reason why noded must not comment out other programs' lines in file, even on
// request, or "" if it may. Changing a linked or shared file would affect accounts or machines that the
// request did not cover.
func (f *Files) explainFixed(file sshkeys.File) string {
	if why := file.ExplainLinks(); why != "" {
		return "the file is linked: " + why
	}
	dir := filepath.Dir(file.Path)
	if presenceFiles, _ := listForeignPresence(dir, f.cfg.Node); len(presenceFiles) > 0 { // RootKeys reports the error
		return "the file is shared: node " + presenceFiles[0].node.String() + " writes to its directory, too"
	}
	if isOnNetwork(dir) && !isOnSameDevice(dir, f.cfg.Paths.NodeDir()) {
		return "the file may be shared: it is on a file system that several machines can mount"
	}
	return ""
}

// networkKinds holds the statfs(2) type numbers of file systems that several machines can mount.
var networkKinds = []uint32{
	unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.V9FS_MAGIC,
	unix.AFS_SUPER_MAGIC, unix.AFS_FS_MAGIC, unix.OCFS2_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC,
	0x01161970, 0x47504653, 0x0bd00bd0, 0x19830326, // GFS2, GPFS, Lustre, BeeGFS
}

func isOnNetwork(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && slices.Contains(networkKinds, uint32(st.Type))
}

func isOnSameDevice(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}
