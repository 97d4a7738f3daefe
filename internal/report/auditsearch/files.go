package auditsearch

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"rolekey/cluster"
)

const (
	maxFiles     = 4000 // the largest number of files of one log; enough for ten years of daily rotation
	openAttempts = 100  // how often openFiles starts again because a rotation has renamed files

	// maxDelay is how much older than the start of the previous file an event can be. A daemon logs the logins or
	// changes of its downtime late, but the log is not rotated while it gets no lines. Without a position in the
	// journal, noded logs the logins of up to one day.
	maxDelay = 25 * time.Hour
)

// endOfTime is later than every event. The zero time serves as its counterpart.
var endOfTime = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)

// rotatedSuffix matches what logrotate appends to the name of a log: a number or a date, and optionally the
// extensions of its option addextension and of a compressor.
var rotatedSuffix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([._-][0-9](?:[0-9._-]*[0-9])?)((?:\.[A-Za-z][A-Za-z0-9]*){0,2})$`)
})

// parseName returns the file with the given name. ok is false if that is no file of the log whose current file is
// named current.
func parseName(name, current string) (f *file, ok bool) {
	if name == current {
		return &file{}, true
	}

	// With "addextension .log", the number precedes the log's own extension.
	ownExtension := filepath.Ext(current)
	suffix, isAppended := strings.CutPrefix(name, current)
	if !isAppended {
		suffix, ok = strings.CutPrefix(name, strings.TrimSuffix(current, ownExtension))
	}

	parts := rotatedSuffix().FindStringSubmatch(suffix)
	if parts == nil || !(isAppended || (ok && strings.HasPrefix(parts[2], ownExtension))) {
		return nil, false
	}
	return &file{rotationSuffix: parts[1], extension: parts[2]}, true
}

// Log identifies the audit log of one daemon.
type Log struct {
	Daemon string // "noded" or "masterd"
	Path   string // the current file; the rotated files are in the same directory

	// Node is the present name of the machine. If it is set, it replaces the names that the lines have.
	Node cluster.Name
}

// file is the current file of a log, or a rotated one.
type file struct {
	rotationSuffix string // the number or date in the name, such as ".2" or "-20270301"; empty for the current file
	extension      string // what follows that suffix, such as ".gz"

	handle *os.File // nil if the file cannot be read
	size   int64    // the size when the file was opened; later lines are not read

	first        time.Time // the time of the first event; zero if unknown
	span         period    // the times that the file's events can have
	missingAfter int64     // how many files are missing between this file and the next newer one
}

// period is a range of time that includes its start, but not its end.
type period struct{ since, until time.Time }

func (p period) contains(t time.Time) bool { return !t.Before(p.since) && t.Before(p.until) }

// touches reports whether p contains any time from a to b, both inclusive.
func (p period) touches(a, b time.Time) bool { return a.Before(p.until) && !b.Before(p.since) }

// openLog opens all files of the log, and returns them with the oldest first. It omits empty files. The
// caller must call closeFiles.
func openLog(ctx context.Context, log Log, r *reader) ([]*file, error) {
	opened, err := openFiles(ctx, log.Path)
	if err != nil {
		return nil, err
	}

	var files []*file
	for _, f := range opened {
		f.first = r.readFirstTime(ctx, f)
		if f.first.IsZero() && f.extension != "" && !f.isGzipped() { // it has another compressor's format
			closeFiles(f)
			f.handle = nil
		}

		if len(files) > 0 && f.isCopyOf(files[len(files)-1]) {
			closeFiles(f)
		} else {
			files = append(files, f)
		}
	}

	countMissing(files)
	files = slices.DeleteFunc(files, func(f *file) bool {
		isEmpty := f.handle != nil && f.size == 0 && f.extension == "" && f.missingAfter == 0
		if isEmpty {
			closeFiles(f)
		}
		return isEmpty
	})

	orderNamings(files)
	estimateSpans(files)
	return files, nil
}

// openFiles opens the files of the log at path, sorted by compareNames. A rotation cannot affect files that
// are open. To detect a rotation while it opens them, it lists the directory before and afterwards.
func openFiles(ctx context.Context, path string) ([]*file, error) {
	for range openAttempts {
		before, err := listFiles(path)
		if err = cmp.Or(context.Cause(ctx), err); err != nil {
			return nil, err
		}

		var files []*file
		isStable := true
		for name, listed := range before {
			f, opened := openFile(path, name, listed)
			files = append(files, f)
			isStable = isStable && os.SameFile(listed, opened)
		}

		after, err := listFiles(path)
		if err == nil && isStable && maps.EqualFunc(before, after, os.SameFile) {
			slices.SortFunc(files, compareNames)
			return files, nil
		}
		closeFiles(files...)
	}
	return nil, errors.New("the files of the log keep changing")
}

// listFiles returns the files of the log at path, keyed by name. The value is nil
// for a file that has just been renamed.
func listFiles(path string) (map[string]fs.FileInfo, error) {
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	found := map[string]fs.FileInfo{}
	for _, e := range entries {
		if _, ok := parseName(e.Name(), filepath.Base(path)); ok {
			found[e.Name()], _ = e.Info()
		}
	}

	if len(found) > maxFiles {
		return nil, errors.New("the log has too many files")
	}
	return found, nil
}

// openFile opens one file that listFiles has found. It opens only regular files, and never follows a link or
// waits for a FIFO. The second result describes the file that had the name at that moment, and is nil if
// there was none.
func openFile(path, name string, listed fs.FileInfo) (*file, fs.FileInfo) {
	f, _ := parseName(name, filepath.Base(path))
	if listed == nil || !listed.Mode().IsRegular() {
		return f, listed
	}

	const flags = os.O_RDONLY | syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_NOCTTY
	handle, err := os.OpenFile(filepath.Join(filepath.Dir(path), name), flags, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, listed
	}

	f.handle = handle
	opened, err := handle.Stat()
	if err != nil || !opened.Mode().IsRegular() {
		return f, nil
	}
	f.size = opened.Size()
	return f, opened
}

func (f *file) isGzipped() bool { return strings.HasSuffix(f.extension, ".gz") }

// hasShrunk reports whether f was truncated after it was opened, as logrotate's option copytruncate does.
func (f *file) hasShrunk() bool {
	info, err := f.handle.Stat()
	return err != nil || info.Size() < f.size
}

func closeFiles(files ...*file) {
	for _, f := range files {
		if f.handle != nil {
			_ = f.handle.Close() // the file was only read
		}
	}
}

// number returns N for a file whose name ends in ".N", and 0 for the current file and for a name with a date.
func (f *file) number() int64 {
	digits, ok := strings.CutPrefix(f.rotationSuffix, ".")
	n, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil || n > maxFiles {
		return 0
	}
	return n
}

// compareNames sorts numbered files first, then files with a date, then the current file. In each group the
// oldest file is first, and a plain file precedes its compressed copy.
func compareNames(a, b *file) int {
	const current = "~" // sorts after every rotation suffix
	return cmp.Or(
		cmp.Compare(b.number(), a.number()),
		cmp.Compare(cmp.Or(a.rotationSuffix, current), cmp.Or(b.rotationSuffix, current)),
		cmp.Compare(a.extension, b.extension),
	)
}

// isCopyOf reports whether f is the file into which logrotate is compressing plain. Both exist until it has
// finished.
func (f *file) isCopyOf(plain *file) bool {
	hasItsName := f.rotationSuffix == plain.rotationSuffix && strings.HasPrefix(f.extension, plain.extension)
	return hasItsName && (f.first.IsZero() || f.first.Equal(plain.first))
}

// countMissing sets missingAfter in files, which must be sorted by compareNames.
func countMissing(files []*file) {
	for i, f := range files {
		if i+1 < len(files) {
			f.missingAfter = max(0, f.number()-files[i+1].number()-1)
		} else if f.rotationSuffix != "" {
			f.missingAfter = max(1, f.number()) // the current file is missing, too
		}
	}
}

// orderNamings moves the files with a date before the numbered files if they are older. A log has both after
// somebody has changed logrotate's option dateext.
func orderNamings(files []*file) {
	dated := slices.IndexFunc(files, func(f *file) bool { return f.number() == 0 })
	end := slices.IndexFunc(files, func(f *file) bool { return f.rotationSuffix == "" })
	if end < 0 {
		end = len(files)
	}

	if dated > 0 && dated < end && files[end-1].first.Before(files[dated-1].first) {
		copy(files, slices.Concat(files[dated:end], files[:dated]))
	}
}

// estimateSpans sets the span of each file from the first events of the files around it. Modification times
// are not used, because copying changes them.
//
// With a correct clock, a file ends where the next one starts. To allow for a clock that was set, the span
// includes a whole further file on each side. If the first events of these files are not in order, the span
// is unlimited. So is the span of the newest file, because no later file can reveal that the clock was set.
//
// An event can be outside its file's span only if the clock was set by more than the time between two
// rotations, and the files' first events are still in order. Typically the clock was wrong for a short time,
// so that the event did not happen at the time that it states.
func estimateSpans(files []*file) {
	starts := []time.Time{{}}
	for _, f := range files {
		if !f.first.IsZero() {
			starts = append(starts, f.first)
		}
	}
	starts = append(starts, endOfTime, endOfTime)

	older := 0 // the index in starts of the nearest older file
	for _, f := range files {
		around := starts[older : older+3]
		if !f.first.IsZero() {
			around = starts[older : older+4]
			older++
		}

		f.span = period{until: endOfTime}
		isNewest := starts[older+1].Equal(endOfTime)
		if !isNewest && slices.IsSortedFunc(around, time.Time.Compare) {
			f.span = period{around[0].Add(-maxDelay), around[len(around)-1].Add(maxDelay)}
		}
	}
}

// mayCover reports whether f can have events of the period p.
func (f *file) mayCover(p period) bool { return p.touches(f.span.since, f.span.until) }
