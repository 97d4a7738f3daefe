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

// The locks. They are directly in /run, where no other user can create or hold them.
const (
	commandLock = "/run/rolekey-ganeti.lock"       // of adopt, sync and release
	filesLock   = "/run/rolekey-ganeti-files.lock" // of one change of files
	drainLock   = "/run/rolekey-ganeti-drain.lock" // of whoever has drained Ganeti's queue
)

const lockPause = 10 * time.Millisecond

// Lock waits until no other adopt, sync or release runs on this machine, or until ctx ends. The lock
// ends with the process. The calls of ganeti.Machine do not need it.
func (l *Local) Lock(ctx context.Context) (unlock func(), err error) {
	file, err := l.awaitLock(ctx, commandLock)
	if err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { releaseLock(file) }), nil
}

// changeFiles runs change while no other call changes files.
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

// tryLock returns nil if another process has the lock.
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

// releaseLock unlocks first, because a child that is just starting shares the open file.
func releaseLock(file *os.File) {
	_ = unix.Flock(int(file.Fd()), unix.LOCK_UN)
	_ = file.Close()
}
