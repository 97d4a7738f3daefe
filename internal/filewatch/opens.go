package filewatch

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// Opens reports which files any process has opened in a set of watched directories. Opening a file
// through a hard link in another directory is not reported. It uses inotify directly, because fsnotify
// does not offer these events. The zero value is ready to use. It is not safe for concurrent use.
type Opens struct {
	queue   int // inotify file descriptor; valid only if watches is not nil
	watches map[string]openWatch
	closed  bool
}

type openWatch struct {
	path string
	id   int
}

// SetFolders replaces the set of watched directories. paths maps a name chosen by the caller to each
// directory's path. Symbolic links are followed, and missing directories are skipped.
func (o *Opens) SetFolders(paths map[string]string) (err error) {
	if o.closed || (o.watches == nil && len(paths) == 0) {
		return nil
	}

	if o.watches == nil {
		if o.queue, err = unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC); err != nil {
			return fmt.Errorf("inotify: %w", err)
		}
		o.watches = map[string]openWatch{}
	}

	for name := range o.watches {
		if paths[name] == "" {
			o.removeWatch(name)
		}
	}
	for name, path := range paths {
		err = cmp.Or(err, o.renewWatch(name, path))
	}
	return err
}

// renewWatch points the named watch at the directory that path currently resolves to.
func (o *Opens) renewWatch(name, path string) error {
	// Without IN_MASK_ADD, the kernel drops the events that come while it replaces the mask.
	id, err := unix.InotifyAddWatch(o.queue, path, unix.IN_OPEN|unix.IN_ONLYDIR|unix.IN_MASK_ADD)
	if o.IsWatching(name) && o.watches[name].id != id {
		o.removeWatch(name)
	}
	switch {
	case err == nil:
		o.watches[name] = openWatch{path, id}
	case !errors.Is(err, unix.ENOENT):
		return fmt.Errorf("watch %s: %w", path, err)
	}
	return nil
}

func (o *Opens) removeWatch(name string) {
	_, _ = unix.InotifyRmWatch(o.queue, uint32(o.watches[name].id)) // fails harmlessly if the directory is gone
	delete(o.watches, name)
}

// IsWatching reports whether the directory passed to SetFolders under this name is being watched.
func (o *Opens) IsWatching(name string) bool { return o.watches[name].path != "" }

// TakeOpens returns the files opened since the previous call, except for hidden files. The result is
// keyed by the directory names that were passed to SetFolders. If a watched path has started to resolve
// to a different directory, the events from the old directory are dropped.
func (o *Opens) TakeOpens() map[string][]string {
	if len(o.watches) == 0 {
		return nil
	}
	byID := o.readQueue()
	found := map[string][]string{}
	for name, w := range o.watches {
		if files := byID[w.id]; len(files) > 0 && o.renewWatch(name, w.path) == nil && o.watches[name] == w {
			found[name] = files
		}
	}
	return found
}

// maxReads limits the number of reads in readQueue. It is enough to drain a full inotify queue of the
// default size.
const maxReads = 256

func (o *Opens) readQueue() map[int][]string {
	byID := map[int][]string{}
	var buffer [4096]byte
	for range maxReads {
		n, err := unix.Read(o.queue, buffer[:])
		if err != nil {
			break // no more events are queued
		}

		for rest := buffer[:n]; len(rest) >= unix.SizeofInotifyEvent; {
			id := int(int32(binary.NativeEndian.Uint32(rest)))
			end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(rest[12:])
			if file := unix.ByteSliceToString(rest[unix.SizeofInotifyEvent:end]); file != "" && file[0] != '.' && !slices.Contains(byID[id], file) {
				byID[id] = append(byID[id], file)
			}
			rest = rest[end:]
		}
	}

	return byID
}

// Close removes all watches. Later calls of SetFolders do nothing.
func (o *Opens) Close() {
	if o.watches != nil {
		_ = unix.Close(o.queue)
	}
	o.watches = nil
	o.closed = true
}
