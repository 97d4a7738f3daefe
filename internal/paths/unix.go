package paths

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// dirRef is an open directory. Its files can be reached by short paths under /proc/self/fd, however
// long the directory's own path is.
type dirRef struct{ fd int }

// sub returns a path to the named file in directory d. The path is short enough for sockaddr_un.
func (d dirRef) sub(name string) string {
	return "/proc/self/fd/" + strconv.Itoa(d.fd) + "/" + name
}

func (d dirRef) unlink(name string) error {
	if err := unix.Unlinkat(d.fd, name, 0); err != nil && err != unix.ENOENT {
		return &os.PathError{Op: "unlink", Path: name, Err: err}
	}
	return nil
}

func (d dirRef) close() error { return unix.Close(d.fd) }

// DialUnix connects to the Unix socket at path. Its error wraps the system's error, such as
// ECONNREFUSED or fs.ErrNotExist. Callers must check PeerUID before they send a secret or trust a
// response.
func DialUnix(ctx context.Context, path string) (net.Conn, error) {
	dir, err := openDir(filepath.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", path, err)
	}
	conn, err := dialIn(ctx, dir, filepath.Base(path))
	err = errors.Join(err, dir.close())
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", path, err)
	}
	return conn, nil
}

func dialIn(ctx context.Context, dir dirRef, name string) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", dir.sub(name))
	return conn, withoutAddr(err)
}

// withoutAddr removes the /proc path from an error, because that path means nothing to users.
func withoutAddr(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// ListenUnix listens on a Unix socket at path, which gets exactly the permissions in mode. It replaces
// a stale socket left by a dead process, but never a file that is not a socket. If another process
// accepts connections on the socket or holds its lock file, the error wraps syscall.EADDRINUSE. Closing
// the listener removes the socket.
//
// The mode is not sufficient as access control, so check PeerUID of accepted connections.
func ListenUnix(path string, mode os.FileMode) (net.Listener, error) {
	dir, err := openDir(filepath.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	l, err := listenIn(dir, path, mode)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, errors.Join(err, dir.close()))
	}
	return l, nil
}

// listenIn creates the listening socket in dir, and holds a lock file for the lifetime of the listener.
// Without the lock, two processes that start together could both find the old socket stale, and the
// second would remove the socket that the first has just created.
func listenIn(dir dirRef, path string, mode os.FileMode) (*unixListener, error) {
	name := filepath.Base(path)
	lock, err := takeLock(dir, "."+name+".lock")
	if err != nil {
		return nil, err
	}
	inner, err := bind(dir, name, mode)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return &unixListener{Listener: inner, path: path, dir: dir, lock: lock}, nil
}

func takeLock(dir dirRef, name string) (*os.File, error) {
	fd, err := unix.Openat(dir.fd, name, unix.O_RDWR|unix.O_CREAT|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	lock := os.NewFile(uintptr(fd), name)
	if err := flock(fd); err != nil {
		if err == unix.EWOULDBLOCK {
			err = fmt.Errorf("another process listens here: %w", syscall.EADDRINUSE)
		}
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// releaseLock unlocks and closes the lock file. Closing alone might not release the lock, because a
// newly forked child holds a copy of the descriptor until it calls exec.
func releaseLock(lock *os.File) error {
	return errors.Join(unix.Flock(int(lock.Fd()), unix.LOCK_UN), lock.Close())
}

// Number of attempts to take a socket's lock, and the delay between them. If the previous owner was
// killed, a child that it had just forked may briefly still hold the lock.
const (
	lockTries = 25
	lockPause = 4 * time.Millisecond
)

func flock(fd int) (err error) {
	for range lockTries {
		if err = unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB); err != unix.EWOULDBLOCK {
			return err
		}
		time.Sleep(lockPause) // why-sleep: a blocking lock cannot be canceled
	}
	return err
}

// bind creates the listening socket under a temporary name and then gives the socket its final name.
// Clients therefore never see the socket with the wrong mode, or before it is listening.
func bind(dir dirRef, name string, mode os.FileMode) (net.Listener, error) {
	if err := checkStale(dir, name); err != nil {
		return nil, err
	}

	temp := "." + name + ".tmp"
	if err := dir.unlink(temp); err != nil {
		return nil, err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: dir.sub(temp), Net: "unix"})
	if err != nil {
		return nil, withoutAddr(err)
	}
	l.SetUnlinkOnClose(false)

	err = os.Chmod(dir.sub(temp), mode.Perm())
	if err == nil {
		err = unix.Renameat(dir.fd, temp, dir.fd, name)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close(), dir.unlink(temp))
	}
	return l, nil
}

// checkStale returns nil if the named file does not exist, or is a socket left by a dead process.
// Otherwise it returns an error.
func checkStale(dir dirRef, name string) error {
	var st unix.Stat_t
	err := unix.Fstatat(dir.fd, name, &st, unix.AT_SYMLINK_NOFOLLOW)
	if err == unix.ENOENT {
		return nil
	}
	if err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return errors.New("there is a file that is not a socket")
	}

	conn, err := dialIn(context.Background(), dir, name)
	if err == nil {
		return errors.Join(fmt.Errorf("a process answers there: %w", syscall.EADDRINUSE), conn.Close())
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	return nil
}

// unixListener is a listener that reports the real path of its socket instead of the /proc path, and
// removes the socket when it is closed.
type unixListener struct {
	net.Listener
	path string
	dir  dirRef
	lock *os.File
	once sync.Once
	err  error
}

// Addr returns the path that the caller of ListenUnix gave.
func (l *unixListener) Addr() net.Addr { return &net.UnixAddr{Name: l.path, Net: "unix"} }

// Close removes the socket before releasing the lock. It does not remove the lock file, because then
// two processes could hold locks on different files.
func (l *unixListener) Close() error {
	l.once.Do(func() {
		l.err = errors.Join(l.dir.unlink(filepath.Base(l.path)), l.Listener.Close(), l.dir.close(), releaseLock(l.lock))
	})
	return l.err
}

// maxSunPath is the maximum length of a socket path in sockaddr_un (see unix(7)). Programs that do not
// use this package cannot connect to longer paths.
const maxSunPath = 107

// Reach returns a path by which other programs can connect to l. If the socket's real path is too long,
// the result goes through a directory descriptor of this process, in /proc/PID/fd. Only the root
// account can use such a path, and only while this process runs.
func Reach(l net.Listener) string {
	path := l.Addr().String()
	if u, ok := l.(*unixListener); ok && len(path) > maxSunPath {
		return fmt.Sprintf("/proc/%d/fd/%d/%s", os.Getpid(), u.dir.fd, filepath.Base(path))
	}
	return path
}
