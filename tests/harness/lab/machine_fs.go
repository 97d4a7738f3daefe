package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// overlaid lists the host directories that each node sees through an overlay mount. A node's changes to
// them are kept in memory, and are lost when the node's namespaces are destroyed.
var overlaid = []string{"/etc", "/var", "/usr/sbin"}

// nodesOwn lists the directories that are bind-mounted from the node's own tree, so that tests can read
// and write them under Node.Root. A parent must be listed before its children.
var nodesOwn = []string{
	"/root", "/run", "/tmp", "/etc/ssh", "/etc/rolekey", "/var/lib/rolekey", "/var/log/rolekey",
}

// programDir is where the directory with Rolekey's programs is mounted on a node. The original path is
// not used because it may be in root's home, which masterd's user cannot enter.
const programDir = "/run/devcluster/bin"

// systemSSHD is the standard path of sshd, which noded runs to read its configuration.
const systemSSHD = "/usr/sbin/sshd"

// mountAll mounts the directories that differ from node to node. If these mounts hide a host file or
// directory that the node needs, mountAll mounts it again at its original path.
func (s *machineSpec) mountAll() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}

	var own, kept places
	defer own.close()
	defer kept.close()
	for _, p := range nodesOwn {
		if err := own.open(filepath.Join(s.Node.Root, p), p); err != nil {
			return err
		}
	}
	for _, p := range s.kept() {
		if err := kept.open(p, p); err != nil {
			return err
		}
	}
	if err := own.open(s.Bin, programDir); err != nil {
		return err
	}

	if err := overlay(filepath.Join(privateDir(s.Dir), "over")); err != nil {
		return err
	}
	for _, p := range own {
		if err := p.bind(); err != nil {
			return err
		}
	}
	for _, p := range kept {
		if err := p.reappear(); err != nil {
			return err
		}
	}

	return mountKernelFiles()
}

// kept returns the host files and directories that must stay visible at their original paths on a node,
// because tests and tools use them. It omits directories that are, or contain, one of the node's own
// mount points.
func (s *machineSpec) kept() []string {
	list := append([]string{s.Dir, s.Bin}, sshdFolders(s.Tools)...)
	if exe, err := os.Executable(); err == nil {
		list = append(list, exe) // Helper functions run by re-executing this program
	}
	for _, p := range s.Tools.Client {
		list = append(list, p)
	}
	return slices.DeleteFunc(list, holdsReplaced)
}

// sshdFolders returns the paths that an sshd needs if it was unpacked instead of installed. These are
// the program itself, and the two directories into which its package may have been unpacked.
// sshdFolders returns nil for the system's sshd.
func sshdFolders(t *sshTools) []string {
	if t.SSHD == systemSSHD {
		return nil
	}
	list := []string{t.SSHD}
	dir := filepath.Dir(t.SSHD)
	for range 2 { // sshd is PREFIX/bin/sshd or PREFIX/usr/sbin/sshd, with its libraries under PREFIX
		dir = filepath.Dir(dir)
		list = append(list, dir)
	}
	return list
}

// holdsReplaced reports whether dir is, or contains, a directory that a node replaces with its own
// mount. The host's version of such a directory cannot be mounted at its original path.
func holdsReplaced(dir string) bool {
	for _, p := range append([]string{"/proc", "/dev/pts"}, append(overlaid, nodesOwn...)...) {
		if dir == p || strings.HasPrefix(p, strings.TrimSuffix(dir, "/")+"/") {
			return true
		}
	}
	return false
}

// places is a list of files and directories to bind-mount. They are opened in advance, because other
// mounts may hide their paths.
type places []place

type place struct {
	fd   int
	path string // mount point for the file or directory that fd refers to
}

func (l *places) open(source, path string) error {
	fd, err := unix.Open(source, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", source, err)
	}
	*l = append(*l, place{fd, path})
	return nil
}

func (l places) close() {
	for _, p := range l {
		unix.Close(p.fd)
	}
}

// bind bind-mounts the open file or directory at p.path, creating the mount point if necessary.
func (p place) bind() error {
	if err := p.makeMountPoint(); err != nil {
		return fmt.Errorf("make mount point: %w", err)
	}
	if err := unix.Mount(fmt.Sprintf("/proc/self/fd/%d", p.fd), p.path, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount the node's own %s: %w", p.path, err)
	}
	return nil
}

// reappear bind-mounts the open file or directory at its original path, if another mount has hidden it.
func (p place) reappear() error {
	var was, is unix.Stat_t
	if err := unix.Fstat(p.fd, &was); err != nil {
		return fmt.Errorf("look at %s: %w", p.path, err)
	}
	if err := unix.Stat(p.path, &is); err == nil && was.Dev == is.Dev && was.Ino == is.Ino {
		return nil
	}
	return p.bind()
}

func (p place) makeMountPoint() error {
	var st unix.Stat_t
	if err := unix.Fstat(p.fd, &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return os.MkdirAll(p.path, 0o755)
	}

	if err := os.MkdirAll(filepath.Dir(p.path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(p.path, os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// overlay mounts a writable overlay on each directory in the list overlaid. The node's changes are
// stored in a tmpfs that is mounted at the given base directory.
func overlay(base string) error {
	if err := unix.Mount("tmpfs", base, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755"); err != nil {
		return fmt.Errorf("mount memory for the node's changes: %w", err)
	}

	// Change into the base directory so that the mount options can use short relative paths. Paths in
	// mount options cannot be quoted.
	if err := os.Chdir(base); err != nil {
		return fmt.Errorf("enter the node's layer: %w", err)
	}
	defer os.Chdir("/")

	for i, dir := range overlaid {
		dir, err := filepath.EvalSymlinks(dir)
		if err != nil {
			return fmt.Errorf("find %s: %w", overlaid[i], err)
		}
		st, err := os.Stat(dir)
		if err != nil {
			return fmt.Errorf("look at %s: %w", dir, err)
		}

		upper, work := fmt.Sprintf("upper%d", i), fmt.Sprintf("work%d", i)
		if err := errors.Join(os.Mkdir(upper, 0o755), os.Chmod(upper, st.Mode().Perm()), os.Mkdir(work, 0o700)); err != nil {
			return fmt.Errorf("make the node's layer: %w", err)
		}
		options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", dir, upper, work)
		if err := unix.Mount("overlay", dir, "overlay", 0, options); err != nil {
			return fmt.Errorf("lay the node's layer over %s: %w", dir, err)
		}
	}
	return nil
}

// mountKernelFiles gives the node its own /proc, pseudo-terminals and /dev/shm.
func mountKernelFiles() error {
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}

	err := unix.Mount("devpts", "/dev/pts", "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, "newinstance,ptmxmode=0666,mode=0620,gid=5")
	if err != nil {
		return fmt.Errorf("mount /dev/pts: %w", err)
	}
	if real, err := filepath.EvalSymlinks("/dev/ptmx"); err == nil && real != "/dev/pts/ptmx" {
		if err := unix.Mount("/dev/pts/ptmx", "/dev/ptmx", "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount /dev/ptmx: %w", err)
		}
	}

	if st, err := os.Stat("/dev/shm"); err != nil || !st.IsDir() {
		return nil
	}
	if err := unix.Mount("tmpfs", "/dev/shm", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=1777"); err != nil {
		return fmt.Errorf("mount /dev/shm: %w", err)
	}
	return nil
}

// installPrograms makes Rolekey's programs and OpenSSH available in the node's /usr/sbin, through
// symlinks and a wrapper script for sshd.
func (s *machineSpec) installPrograms() error {
	for _, name := range programs {
		if _, err := os.Stat(filepath.Join(programDir, name)); err != nil {
			continue // skip a missing program; a test that needs it supplies it
		}
		if err := replace("/usr/sbin/"+name, func(path string) error { return os.Symlink(filepath.Join(programDir, name), path) }); err != nil {
			return err
		}
	}

	for name, path := range s.Tools.Client {
		if _, err := os.Stat(filepath.Join("/usr/bin", name)); err == nil {
			continue
		}
		if err := replace("/usr/sbin/"+name, func(to string) error { return os.Symlink(path, to) }); err != nil {
			return err
		}
	}

	if s.Tools.SSHD == systemSSHD {
		return nil
	}
	if err := os.MkdirAll("/var/empty", 0o755); err != nil { // upstream OpenSSH builds use this directory instead of /run/sshd
		return fmt.Errorf("create sshd's privilege separation directory: %w", err)
	}
	// Pass -f, because this build of sshd may have a different default configuration file.
	script := "#!/bin/sh\n" + s.Tools.formatSSHD() + " -f /etc/ssh/sshd_config \"$@\"\n"
	return replace(systemSSHD, func(path string) error { return os.WriteFile(path, []byte(script), 0o755) })
}

// programs lists the executables that an installation of Rolekey provides.
var programs = []string{"rolekey", "noded", "masterd", "gnt-cluster", "gnt-node", "gnt-job"}

func replace(path string, write func(path string) error) error {
	if err := removeIfThere(path); err != nil {
		return err
	}
	if err := write(path); err != nil {
		return fmt.Errorf("install %s: %w", path, err)
	}
	return nil
}
