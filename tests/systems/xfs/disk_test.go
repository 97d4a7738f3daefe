package xfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

const (
	shutdownRequest = 0x8004587d // XFS_IOC_GOINGDOWN
	noLogFlush      = 2          // XFS_FSOP_GOING_FLAGS_NOLOGFLUSH
	loopMajor       = 7
)

var (
	errNotXFS     = errors.New("the file system is not XFS")
	errNotLoop    = errors.New("the file system is not on a loop device")
	errOtherImage = errors.New("the loop device has another image")
)

// disk is an image that this test has made. It is mounted only in the cluster's mount namespace, and
// the kernel frees its loop device when that namespace ends.
type disk struct {
	image, mountPoint string
	identity          unix.Stat_t // of the image, when it was created
}

// makeDisk creates an image with the program mkfs, and mounts it.
func (w *world) makeDisk(mkfs string) *disk {
	dir := w.T.TempDir()
	d := &disk{image: filepath.Join(dir, "image"), mountPoint: filepath.Join(dir, "disk")}
	w.runScript(`truncate -s 600M "$1"; "$3" -q "$1"; mkdir "$2"; mount -o loop "$1" "$2"`, d.image, d.mountPoint, mkfs)
	w.Check(unix.Stat(d.image, &d.identity))
	return d
}

// checkOwn returns nil only if the open file is on XFS, on a loop device that is backed by d's image.
func (d *disk) checkOwn(f *os.File) error {
	var system unix.Statfs_t
	var file unix.Stat_t
	if err := errors.Join(unix.Fstatfs(int(f.Fd()), &system), unix.Fstat(int(f.Fd()), &file)); err != nil {
		return err
	}
	if system.Type != unix.XFS_SUPER_MAGIC {
		return errNotXFS
	}

	backing, err := readLoopStatus(file.Dev)
	if err != nil {
		return err
	}
	if backing.Device != d.identity.Dev || backing.Inode != d.identity.Ino {
		return errOtherImage
	}
	return nil
}

// readLoopStatus asks the loop device with this number for its backing file.
func readLoopStatus(number uint64) (*unix.LoopInfo64, error) {
	if unix.Major(number) != loopMajor {
		return nil, errNotLoop
	}

	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", loopMajor, unix.Minor(number)))
	if err != nil {
		return nil, err
	}
	device, err := os.Open("/dev/" + filepath.Base(link))
	if err != nil {
		return nil, err
	}
	defer device.Close()

	var opened unix.Stat_t
	if err := unix.Fstat(int(device.Fd()), &opened); err != nil {
		return nil, err
	}
	if opened.Rdev != number {
		return nil, errNotLoop
	}
	return unix.IoctlLoopGetStatus64(int(device.Fd()))
}

// shutDown stops the file system at path without writing anything, as a power cut does.
//
// On any other file system, the request would stop the machine that runs the test. So it goes only
// to the descriptor that has just passed checkOwn.
func (d *disk) shutDown(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	if err := d.checkOwn(f); err != nil {
		return fmt.Errorf("refuse to shut down %s: %w", path, err)
	}
	return unix.IoctlSetPointerInt(int(f.Fd()), shutdownRequest, noLogFlush)
}

// TestOnlyOwnImagePasses tests the check alone. It shuts nothing down.
func TestOnlyOwnImagePasses(t *testing.T) {
	w := startWorld(t, 1)
	own, other, ext4 := w.makeDisk("mkfs.xfs"), w.makeDisk("mkfs.xfs"), w.makeDisk("mkfs.ext4")
	check := func(d *disk, path string) error {
		f, err := os.Open(path)
		w.Check(err)
		defer f.Close()
		return d.checkOwn(f)
	}

	_, noLoop := readLoopStatus(0)
	for name, c := range map[string]struct{ got, want error }{
		"own image":      {check(own, w.root+own.mountPoint), nil},
		"other image":    {check(own, w.root+other.mountPoint), errOtherImage},
		"ext4":           {check(ext4, w.root+ext4.mountPoint), errNotXFS},
		"no loop device": {noLoop, errNotLoop},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}

	if check(own, own.mountPoint) == nil {
		t.Error("the mount point passes outside the cluster's namespace, where nothing should be mounted")
	}
}
