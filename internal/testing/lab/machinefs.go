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

// overlaid are folders of this machine in which a node sees the machine's files. Its own
// changes are in memory, and are lost when the node ends.
var overlaid = []string{"/etc", "/var", "/usr/sbin"}

// nodesOwn are folders that are part of the node's tree, so that tests can read and write
// them through Node.Root. A parent comes before its children.
var nodesOwn = []string{
	"/root", "/run", "/tmp", "/etc/ssh", "/etc/rolekey", "/var/lib/rolekey", "/var/log/rolekey",
}

// programDir is the folder with the cluster's programs on a node. Their original folder may
// be in root's home, which masterd's user cannot enter.
const programDir = "/run/devcluster/bin"

// systemSSHD is the standard path of sshd, which noded runs to read its configuration.
const systemSSHD = "/usr/sbin/sshd"

// mountAll mounts the folders that differ from node to node. If the nodes need something
// that these mounts hide, it mounts that at its old path again.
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

// kept returns the files and folders that keep their paths on a node, because tests and
// tools use them. It leaves out the folders that are replaced.
func (s *machineSpec) kept() []string {
	list := append([]string{s.Dir, s.Bin}, sshdFolders(s.Tools)...)
	if exe, err := os.Executable(); err == nil {
		list = append(list, exe) // so that helpers can run
	}
	for _, p := range s.Tools.Client {
		list = append(list, p)
	}
	return slices.DeleteFunc(list, holdsReplaced)
}

// sshdFolders returns the folders of an unpacked sshd that is not installed.
func sshdFolders(t *sshTools) []string {
	if t.SSHD == systemSSHD {
		return nil
	}
	list := []string{t.SSHD}
	dir := filepath.Dir(t.SSHD)
	for range 2 { // …/bin/sshd, or …/usr/sbin/sshd with its libraries
		dir = filepath.Dir(dir)
		list = append(list, dir)
	}
	return list
}

// holdsReplaced reports whether a folder is a replaced one or contains one. Such a folder
// cannot be mounted at its old path.
func holdsReplaced(dir string) bool {
	for _, p := range append([]string{"/proc", "/dev/pts"}, append(overlaid, nodesOwn...)...) {
		if dir == p || strings.HasPrefix(p, strings.TrimSuffix(dir, "/")+"/") {
			return true
		}
	}
	return false
}

// places are files and folders that are opened before mounts hide them.
type places []place

type place struct {
	fd   int
	path string // where to mount it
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

// bind mounts the file or folder at its path. It creates the path if necessary.
func (p place) bind() error {
	if err := p.makeMountPoint(); err != nil {
		return fmt.Errorf("make mount point: %w", err)
	}
	if err := unix.Mount(fmt.Sprintf("/proc/self/fd/%d", p.fd), p.path, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount the node's own %s: %w", p.path, err)
	}
	return nil
}

// reappear mounts the file or folder at its old path if a mount hides it there.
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

// overlay makes folders writable for the node. The changes are in memory, below base.
func overlay(base string) error {
	if err := unix.Mount("tmpfs", base, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755"); err != nil {
		return fmt.Errorf("mount memory for the node's changes: %w", err)
	}
	// Mount options cannot be quoted, so the names in them are short.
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

// mountKernelFiles gives the node its own view of processes, and terminals.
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

// installPrograms mounts Rolekey's programs and OpenSSH at their standard paths.
func (s *machineSpec) installPrograms() error {
	for _, name := range programs {
		if _, err := os.Stat(filepath.Join(programDir, name)); err != nil {
			continue // a test that needs the program provides it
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
	if err := os.MkdirAll("/var/empty", 0o755); err != nil { // upstream's builds have it for /run/sshd
		return fmt.Errorf("create sshd's privilege separation directory: %w", err)
	}
	script := "#!/bin/sh\n" + s.Tools.formatSSHD() + " -f /etc/ssh/sshd_config \"$@\"\n" // a build may have another default
	return replace(systemSSHD, func(path string) error { return os.WriteFile(path, []byte(script), 0o755) })
}

// programs are the programs of an installation.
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
