package access

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"rolekey/internal/task"
	"rolekey/sshkeys"
)

// maxLine is the maximum length of a line in an authorized keys file, in bytes.
const maxLine = 1 << 20

// openRegular safely opens a file whose path a user may control. It follows symlinks, as sshd does, but
// opens only non-empty regular files, because opening a device or reading from /proc or /sys may have
// side effects. For any other file, or a missing one, it returns nil, nil.
func openRegular(path string) (*os.File, error) {
	place, err := os.OpenFile(path, unix.O_PATH, 0)
	if isMissing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = place.Close() }()

	info, err := place.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || isKernelFile(place) {
		return nil, err
	}

	f, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", place.Fd()), os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, errors.Unwrap(err))
	}
	return f, nil
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
}

func isKernelFile(f *os.File) bool {
	var st unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &st) != nil {
		return false
	}
	return st.Type == unix.PROC_SUPER_MAGIC || st.Type == unix.SYSFS_MAGIC || st.Type == unix.DEBUGFS_MAGIC
}

// scanLines calls visit for each non-empty line of the file at path. It does nothing for files that
// openRegular skips. If it returns an error, the rest of the file was not visited.
func scanLines(path string, visit func(number int, line []byte)) error {
	f, err := openRegular(path)
	if f == nil {
		return err
	}
	defer func() { _ = f.Close() }()

	rest := &io.LimitedReader{R: f, N: sshkeys.MaxFile + 1}
	lines := bufio.NewScanner(rest)
	lines.Buffer(nil, maxLine)
	for number := 1; lines.Scan(); number++ {
		if len(lines.Bytes()) > 0 {
			visit(number, lines.Bytes())
		}
	}

	if err := lines.Err(); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if rest.N == 0 {
		return fmt.Errorf("%s has more than %d MiB", path, sshkeys.MaxFile>>20)
	}
	return nil
}

var errNoAnswer = errors.New("reading takes too long")

// readers runs reads that may block, as on a dead NFS server. The zero value is ready to use.
type readers[T any] struct {
	mu      sync.Mutex
	running map[string]bool
}

// awaitFunc waits for a background read and returns its result, or errNoAnswer if ctx ends first. It
// may be called more than once.
type awaitFunc[T any] func(ctx context.Context) (T, error)

// beginRead calls read() in a new goroutine and returns a function that waits for the result. In the
// following cases it starts nothing, and the returned function fails with errNoAnswer:
//
//   - ctx has ended.
//   - A read with the same name is still running.
//   - The number of running reads has reached the given limit.
func (r *readers[T]) beginRead(ctx context.Context, name string, limit int, read func() (T, error)) awaitFunc[T] {
	r.mu.Lock()
	defer r.mu.Unlock()

	var none, value T
	if ctx.Err() != nil || r.running[name] || len(r.running) >= limit {
		return func(context.Context) (T, error) { return none, errNoAnswer }
	}

	if r.running == nil {
		r.running = map[string]bool{}
	}
	r.running[name] = true

	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = task.Contain(func() (err error) { value, err = read(); return err })

		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.running, name)
	}()

	return func(ctx context.Context) (T, error) {
		select {
		case <-done:
		case <-ctx.Done():
		}

		select {
		case <-done: // prefer a finished result, even if ctx has ended too
			return value, err
		default:
			return none, errNoAnswer
		}
	}
}
