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
	"rolekey/internal/pending"
	"rolekey/internal/wake"
	"rolekey/noded/internal/burst"
)

// Pauses of Follow. Nobody waits for the files, and many changes may come at once.
const (
	rest  = 250 * time.Millisecond // after each write
	round = time.Minute            // between looks at all files
)

// Files keeps the ssconf files of this machine up to date. There is one for each machine,
// and its methods may be called concurrently.
type Files struct {
	dir  Dir
	view func() *candmap.View

	mu    sync.Mutex
	wrote map[string]string // the texts written last; nil: unknown
	shown *candmap.View     // the view of these texts

	progress pending.Progress[*candmap.View] // can be read while a write hangs
}

// NewFiles returns the files in dir, which are made from view.
func NewFiles(dir Dir, view func() *candmap.View) *Files { return &Files{dir: dir, view: view} }

// Write updates the files to the view in force. With check it also repairs files that
// others changed.
func (f *Files) Write(check bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.writeView(check)
}

// CatchUp makes the write that Follow has put off, if there is one. It leaves the repair of files
// that others changed to Follow.
func (f *Files) CatchUp() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.wrote == nil || f.shown == f.view() {
		return nil
	}
	return f.writeView(false)
}

// writeView needs the lock. It reads the view under it, so that of two concurrent calls the last
// one writes the newest view.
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

// renderChanges reuses the texts about the roster, which most maps leave as it is.
func (f *Files) renderChanges(before *candmap.View) map[string]string {
	if f.wrote == nil || f.shown.Map == nil || f.shown.Roster != before.Roster {
		return Render(f.shown, buildinfo.Version())
	}
	texts := maps.Clone(f.wrote)
	renderMap(texts, f.shown.Map.Map)
	return texts
}

// Follow updates the files whenever changes rings, and once a minute repairs files that
// others changed, until ctx ends.
func (f *Files) Follow(ctx context.Context, changes *wake.Bell, log *zap.Logger) error {
	var due time.Time // the time of the next check of all files
	var pacer burst.Pacer
	for {
		news := changes.Wait()
		check := !time.Now().Before(due)
		if err := f.Write(check); err != nil && ctx.Err() == nil {
			log.Warn("ssconf files do not follow the map", zap.Error(err))
		}
		if check {
			due = time.Now().Add(round)
		}
		if err := wake.Pause(ctx, time.Until(due), news); err != nil {
			return err
		}
		if err := wake.Pause(ctx, min(pacer.ChoosePause(f.view(), rest), max(0, time.Until(due))), nil); err != nil {
			return err
		}
	}
}

// ListPending reports the files until they are written for the view in force.
func (f *Files) ListPending() []pending.Work { return f.progress.Report(pending.SSConf, f.view()) }

// Digests returns the hash of each file that exists, so that nodes can be compared.
func (f *Files) Digests() map[string]cluster.Digest {
	out := map[string]cluster.Digest{}
	for _, name := range Names {
		text, err := atomicfile.ReadSmall(f.dir.Path(name))
		if err == nil && text != nil {
			out["ssconf_"+name] = cluster.DigestOf(text)
		}
	}
	return out
}
