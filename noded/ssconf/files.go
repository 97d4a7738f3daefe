package ssconf

import (
	"context"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/buildinfo"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
)

// Timing of Files.Follow. It delays writes to batch bursts of changes, which is acceptable because
// nothing waits for the ssconf files.
const (
	writeDelay    = 250 * time.Millisecond // base delay between a change and the next write
	checkInterval = time.Minute            // interval between checks of all files
)

// Files keeps the ssconf files of this machine up to date. There is one for each machine,
// and its methods may be called concurrently.
type Files struct {
	dir  Dir
	view func() *candmap.View

	mu    sync.Mutex
	wrote map[string]string // texts last written, by file name; nil if unknown
	shown *candmap.View     // map and roster from which the files were last rendered

	progress pending.Progress[*candmap.View] // result of the last write; readable while a write hangs
}

// NewFiles returns a Files that writes to dir. view must return the map and roster in force.
func NewFiles(dir Dir, view func() *candmap.View) *Files { return &Files{dir: dir, view: view} }

// Write updates the ssconf files from the map and roster in force. If check is true, it also repairs
// files that others have changed.
func (f *Files) Write(check bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.writeView(check)
}

// CatchUp immediately performs the write that Follow is delaying, if there is one. It does not repair
// files that others have changed; Follow does that.
func (f *Files) CatchUp() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.wrote == nil || f.shown == f.view() {
		return nil
	}
	return f.writeView(false)
}

// writeView implements Write. The caller must hold f.mu. The view is read under that lock, so that the
// later of two concurrent calls writes the newer view.
func (f *Files) writeView(check bool) error {
	before := f.shown
	f.shown = f.view()
	texts := f.renderChanges(before)

	if check {
		f.wrote = nil
	}
	err := f.dir.Change(f.wrote, texts)
	f.progress.Finish(f.shown, err)

	f.wrote = nil
	if err == nil {
		f.wrote = texts
	}
	return err
}

// renderChanges returns the file contents for f.shown. The parameter before is the previous view
// (map and roster). Most new maps leave the roster unchanged, and renderChanges then renders only
// the files that depend on the map.
func (f *Files) renderChanges(before *candmap.View) map[string]string {
	if f.wrote == nil || f.shown.Map == nil || f.shown.Roster != before.Roster {
		return Render(f.shown, buildinfo.Version())
	}
	texts := maps.Clone(f.wrote)
	renderMap(texts, f.shown.Map.Map)
	return texts
}

// Follow updates the ssconf files after each signal from the given task.Bell, until ctx is done. Once a
// minute it also repairs files that others have changed.
func (f *Files) Follow(ctx context.Context, changes *task.Bell, log *zap.Logger) error {
	var due time.Time // the time of the next check of all files
	var pacer candmap.Pacer
	for {
		news := changes.Wait()
		check := !time.Now().Before(due)
		if err := f.Write(check); err != nil && ctx.Err() == nil {
			log.Warn("ssconf files do not follow the map", zap.Error(err))
		}
		if check {
			due = time.Now().Add(checkInterval)
		}

		if err := task.Pause(ctx, time.Until(due), news); err != nil {
			return err
		}
		if err := task.Pause(ctx, min(pacer.ChoosePause(f.view(), writeDelay), max(0, time.Until(due))), nil); err != nil {
			return err
		}
	}
}

// ListPending reports the ssconf files as pending work until they have been written for the map in
// force.
func (f *Files) ListPending() []pending.Work { return f.progress.Report(pending.SSConf, f.view()) }

// Digests returns the hash of each file that exists, so that nodes can be compared.
func (f *Files) Digests() map[string]cluster.Digest {
	out := map[string]cluster.Digest{}
	for _, name := range Names {
		// A file that is too long is reported, too. Its beginning differs from every valid content.
		text, err := atomicfile.ReadFileStart(f.dir.Path(name), MaxFile+1)
		if err == nil {
			out["ssconf_"+name] = cluster.DigestOf(text)
		}
	}
	return out
}
