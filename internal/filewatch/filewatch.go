// Package filewatch uses inotify to report promptly that files may have changed (Watcher), and which
// files were opened.
//
// A Watcher watches the directory of each file, because programs replace files by renaming. It also
// watches that directory's parent, because directories can be replaced or created, too.
//
// Changes may be missed: the kernel's queue can overflow, its limits (fs.inotify.max_user_watches and
// max_user_instances) can be reached, and network file systems report nothing. So callers must also
// poll their files; this package only lets them react sooner.
//
// Methods may be called concurrently. Call Run once.
package filewatch

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"rolekey/internal/task"

	"github.com/fsnotify/fsnotify"
	"go.uber.org/zap"
)

// recheckInterval is the interval at which a Watcher retries after a failure, and checks that it is watching the
// right directories, including any that were missing.
const recheckInterval = 20 * time.Second

// Watcher watches files. Create it with New.
type Watcher struct {
	log  *zap.Logger
	news chan struct{}
	set  chan struct{}
	open func() (*fsnotify.Watcher, error)
	wait time.Duration // retry and recheck interval; tests override the default

	mu    sync.Mutex
	files []string
	quiet map[string]bool // files without an event since they were last passed to PopChanged
}

// New returns a Watcher that watches no files until Set is called.
func New(log *zap.Logger) *Watcher {
	return &Watcher{log: log, news: make(chan struct{}, 1), set: make(chan struct{}, 1), open: fsnotify.NewWatcher, wait: recheckInterval, quiet: map[string]bool{}}
}

// Set replaces the list of watched files. The paths must be absolute. Neither the files nor their
// directories need to exist. The last element of a path may be a filepath.Match pattern.
func (w *Watcher) Set(files []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Equal(files, w.files) {
		return
	}
	w.files = slices.Clone(files)
	task.Poke(w.set)
}

// News returns a channel that is signalled after a watched file changes. Several changes may be merged
// into one signal. Changes made by this process are reported, too.
func (w *Watcher) News() <-chan struct{} { return w.news }

// PopChanged reports whether any of the given files may have changed since the last PopChanged call for
// that file.
func (w *Watcher) PopChanged(files ...string) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range files {
		changed = changed || !w.quiet[f]
		w.quiet[f] = true
	}
	return changed
}

// reportChange marks the file at path as changed, and signals the News channel. If path is a directory,
// all files below it are marked. An empty path marks all files.
func (w *Watcher) reportChange(path string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.quiet, func(f string, _ bool) bool { return f == path || strings.HasPrefix(f, path+"/") })
	task.Poke(w.news)
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	told := ""
	for ctx.Err() == nil {
		problem := w.watch(ctx)
		if text := errorText(problem); text != told {
			told = text
			if problem != nil {
				w.log.Warn("files are not watched, but looked at now and then", zap.Error(problem))
			}
		}
		w.rest(ctx)
	}
	return context.Cause(ctx)
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func (w *Watcher) rest(ctx context.Context) {
	timer := time.NewTimer(w.wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// watch opens an inotify instance and handles its events until it fails or ctx ends.
func (w *Watcher) watch(ctx context.Context) (err error) {
	n, err := w.open()
	if err != nil {
		return err
	}
	s := session{n: n, folders: map[string]id{}}
	defer func() { err = errors.Join(err, n.Close()) }()

	tick := time.NewTicker(w.wait)
	defer tick.Stop()

	for {
		added, err := s.follow(w.wanted())
		if err != nil {
			return err
		}
		if added {
			w.reportChange("") // files may have changed before their directory was watched
		}

		select {
		case e, ok := <-n.Events:
			if !ok {
				return errors.New("the kernel's queue was closed")
			}
			if w.concerns(e.Name) {
				w.reportChange(e.Name)
			}
			s.happened(e)
		case err := <-n.Errors:
			w.reportChange("") // events were lost, so assume that every file has changed
			if !errors.Is(err, fsnotify.ErrEventOverflow) {
				return err
			}
		case <-w.set:
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (w *Watcher) list() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.files
}

// concerns reports whether path is a watched file or a directory above one.
func (w *Watcher) concerns(path string) bool {
	return slices.ContainsFunc(w.list(), func(f string) bool {
		match, _ := filepath.Match(f, path) // an invalid pattern does not match
		return match || f == path || strings.HasPrefix(f, path+"/")
	})
}

// wanted returns the directories to watch, which are the two nearest existing ancestors of each file.
func (w *Watcher) wanted() map[string]id {
	found := map[string]id{}
	for _, f := range w.list() {
		n := 0
		for dir := filepath.Dir(f); n < 2; dir = filepath.Dir(dir) {
			if _, ok := found[dir]; ok {
				n++
			} else if i, ok := identify(dir); ok {
				found[dir] = i
				n++
			}
			if dir == filepath.Dir(dir) {
				break
			}
		}
	}

	return found
}

// id identifies a directory by device and inode, to distinguish it from a replacement with the same
// name.
type id struct{ dev, inode uint64 }

func identify(dir string) (id, bool) {
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() {
		return id{}, false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	return id{uint64(s.Dev), s.Ino}, ok
}

// session is one inotify instance and the directories that it watches.
type session struct {
	n       *fsnotify.Watcher
	folders map[string]id // watched directories, keyed by path
}

// happened drops the watch on a directory if the event e says that the directory was created, removed
// or renamed. session.follow then sets up a new watch. A replaced directory cannot be detected by its
// inode number alone, because the new directory may reuse the old number.
func (s *session) happened(e fsnotify.Event) {
	if _, ok := s.folders[e.Name]; ok && e.Op&(fsnotify.Create|fsnotify.Remove|fsnotify.Rename) != 0 {
		s.forget(e.Name)
	}
}

func (s *session) forget(dir string) {
	_ = s.n.Remove(dir) // the kernel may have removed the watch already
	delete(s.folders, dir)
}

// follow makes the session watch exactly the directories in wanted, and reports whether it added any
// watches.
func (s *session) follow(wanted map[string]id) (added bool, err error) {
	for dir, have := range s.folders {
		if wanted[dir] != have {
			s.forget(dir)
		}
	}

	for dir, want := range wanted {
		if _, ok := s.folders[dir]; ok {
			continue
		}
		if err := s.n.Add(dir); err != nil {
			if errors.Is(err, os.ErrNotExist) {
				continue // the directory was just removed; the next iteration adapts to that
			}
			return added, err
		}
		s.folders[dir], added = want, true
	}

	return added, nil
}
