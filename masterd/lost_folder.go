package masterd

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/readiness"
)

// isCutOff reports whether masterd's systemd sandbox keeps it from writing in its directory dir, because
// dir was deleted since the start. The sandbox is read-only apart from a mount on dir, and deleting dir
// ends that mount. So it does not help if somebody else creates dir again.
func isCutOff(dir string) bool {
	existing := dir
	for atomicfile.Missing(existing) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
	}

	var system unix.Statfs_t
	if unix.Statfs(existing, &system) != nil || system.Flags&unix.ST_RDONLY == 0 {
		return false
	}
	if existing != dir {
		return true
	}

	// If the unit's mount is still there, the file system itself is read-only.
	var st unix.Statx_t
	if os.Getenv("STATE_DIRECTORY") != dir || unix.Statx(unix.AT_FDCWD, dir, 0, 0, &st) != nil {
		return false
	}
	return st.Attributes_mask&^st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// findLostFolder returns the fault of a masterd that has lost its directory, or nil. A node that is no
// candidate needs the directory only for a promotion, so it has no fault if masterd can create it.
func (d *Daemon) findLostFolder() *readiness.FileFault {
	dir := d.cfg.Paths.MasterdDir()
	self := d.noded.Node()
	isMissing := atomicfile.Missing(dir)
	isNeeded := self != nil && self.Listed()

	switch {
	case isMissing && (isNeeded || isCutOff(dir)):
		return &readiness.FileFault{Kind: readiness.KindFolder, Text: dir + " is missing"}
	case isCutOff(dir):
		return &readiness.FileFault{Kind: readiness.KindFolder, Text: dir + " was deleted, and the running masterd cannot write in the new one"}
	}
	return nil
}

// refuseLostFolder returns an error if masterd cannot store keys or state until it is restarted. The
// remedy is part of the message, because jobs do not pass on the hints of other nodes.
func (d *Daemon) refuseLostFolder() error {
	dir := d.cfg.Paths.MasterdDir()
	if !isCutOff(dir) {
		return nil
	}

	remedy := "on that machine, run: " + readiness.RestartMasterd
	switch {
	case d.current() != nil:
		remedy = "it may hold the last copy of the cluster state, so do not restart it yet; on that machine, run: noded check"
	case atomicfile.Missing(d.cfg.Paths.StateDir()):
		remedy = fmt.Sprintf("all of %s is missing; on that machine, run: noded check", d.cfg.Paths.StateDir())
	}
	return cluster.Errorf(cluster.CodeConflict, "masterd has lost its directory %s, and needs a restart to get it back: %s", dir, remedy)
}
