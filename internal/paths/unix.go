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

// dirRef is an open folder. Its path through /proc is short.
type dirRef struct{ fd int }

// sub returns a path of a file in the folder that is short enough for sockaddr_un.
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

// DialUnix connects to the socket at path. Its error wraps the system's error, such as
// ECONNREFUSED, or fs.ErrNotExist. Check PeerUID before you send a secret or trust an
// answer.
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

// withoutAddr removes the /proc path from an error, because it means nothing to users.
func withoutAddr(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}

// ListenUnix listens on a socket at path with exactly this mode. It replaces the socket
// of a dead process. If a process answers there, or has opened the same path, the error
// wraps syscall.EADDRINUSE. It never replaces a file that is not a socket. Closing the
// listener removes the socket.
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

// listenIn takes a lock for the lifetime of the listener. Without the lock, two starting
// processes could both find the old socket dead, and the second would remove the new
// socket of the first.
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

// releaseLock unlocks before it closes, because a child that is being started has a copy of
// the descriptor until it has executed its program.
func releaseLock(lock *os.File) error {
	return errors.Join(unix.Flock(int(lock.Fd()), unix.LOCK_UN), lock.Close())
}

// Such a child still holds the lock for a moment if the last owner was killed.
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

// bind creates the socket under a temporary name and renames it. So the socket never
// exists under its own name with another mode, or before it listens.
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

// checkStale returns an error unless name is free or the socket of a dead process.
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

// unixListener knows the real path of its socket, and removes the socket when it is
// closed.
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

// Close removes the socket while it still holds the lock. It does not remove the lock
// file, because then two processes could hold locks on different files.
func (l *unixListener) Close() error {
	l.once.Do(func() {
		l.err = errors.Join(l.dir.unlink(filepath.Base(l.path)), l.Listener.Close(), l.dir.close(), releaseLock(l.lock))
	})
	return l.err
}

// maxSunPath is the longest path of a socket for programs that do not use this package
// (unix(7)).
const maxSunPath = 107

// Reach returns a path with which other programs can connect to a listener. If the real
// path is too long, the result leads through an open folder of this process. Only root
// can use such a path, and only while this process runs.
func Reach(l net.Listener) string {
	path := l.Addr().String()
	if u, ok := l.(*unixListener); ok && len(path) > maxSunPath {
		return fmt.Sprintf("/proc/%d/fd/%d/%s", os.Getpid(), u.dir.fd, filepath.Base(path))
	}
	return path
}
