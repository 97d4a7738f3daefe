package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/internal/task"
)

// Paths of the lock files. They are directly in /run, where no user other than root can create or hold
// them.
const (
	commandLock = "/run/rolekey-ganeti.lock"       // serializes the adopt, sync and release commands
	filesLock   = "/run/rolekey-ganeti-files.lock" // held during each change of files
	drainLock   = "/run/rolekey-ganeti-drain.lock" // held by the process that has drained Ganeti's job queue
)

const lockPause = 10 * time.Millisecond

// Lock acquires the lock that serializes the adopt, sync and release commands on this machine, waiting
// until it is free or ctx is done. The lock is released by unlock or when the process exits. The
// methods of ganeti.Machine do not require it.
func (l *Local) Lock(ctx context.Context) (unlock func(), err error) {
	file, err := l.awaitLock(ctx, commandLock)
	if err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { releaseLock(file) }), nil
}

// changeFiles calls the given function while holding a lock. The lock serializes this package's file
// changes across processes.
func (l *Local) changeFiles(ctx context.Context, change func() error) error {
	file, err := l.awaitLock(ctx, filesLock)
	if err != nil {
		return err
	}
	defer releaseLock(file)
	return change()
}

func (l *Local) awaitLock(ctx context.Context, name string) (file *os.File, err error) {
	err = task.Until(ctx, lockPause, func() (bool, error) {
		file, err = l.tryLock(name)
		return file != nil, err
	})
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("another \"rolekey ganeti\" holds %s: %w", l.layout.In(name), err)
	}
	return file, err
}

// tryLock tries to lock the named lock file without blocking, and returns the open file. It returns a
// nil file and no error if another process holds the lock.
func (l *Local) tryLock(name string) (*os.File, error) {
	path := l.layout.In(name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}

	if err = unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
		return file, nil
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, file.Close()
	}
	return nil, errors.Join(&os.PathError{Op: "lock", Path: path, Err: err}, file.Close())
}

// releaseLock unlocks and closes file. Closing alone might not release the lock, because a child
// process that is just starting shares the open file.
func releaseLock(file *os.File) {
	_ = unix.Flock(int(file.Fd()), unix.LOCK_UN)
	_ = file.Close()
}
