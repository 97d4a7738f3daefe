package services

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
)

// note is the content of Config.Note. With it, a noded that has just started needs no master
// to know what its files are. It has hashes of secrets, so only root may read it.
type note struct {
	Known *known          `json:"known"`
	Made  map[string]made `json:"made"`
	// Tracked is lost when release 0.2.0 writes the note, which tells the Tracker nothing.
	Tracked bool `json:"tracked"`
}

// maxNote limits the size of the note. The largest answer of a master is smaller.
const maxNote = 128 << 20

// readNote takes up what an earlier run noted. Without a note, the master tells all of it again.
func (f *Follower) readNote() {
	n, err := loadNote(f.cfg.Note)
	if err != nil {
		f.cfg.Log.Warn("the note about the files of services cannot be read; the master will be asked", zap.Error(err))
	}
	if n == nil || n.Known == nil {
		return
	}
	if !n.Tracked {
		f.cfg.Tracker.DistrustRecords()
	}
	k := n.Known
	if err := k.complete(f.cfg.Self, nil); err != nil {
		f.cfg.Log.Warn("the note about the files of services is damaged; the master will be asked", zap.Error(err))
		return
	}
	f.known, f.status.known = k, k
	if n.Made != nil {
		f.status.made = n.Made
	}
}

func loadNote(path string) (*note, error) {
	b, err := atomicfile.ReadPlain(path, maxNote)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	n := new(note)
	if err := json.Unmarshal(b, n); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return n, nil
}

// writeNote notes what the files follow. The note may be lost with the power, so it is not
// synced.
func (f *Follower) writeNote() {
	f.noting.Lock()
	defer f.noting.Unlock()
	f.status.mu.Lock()
	n := note{Known: f.status.known, Made: f.status.made, Tracked: true}
	text, err := json.Marshal(n)
	f.status.mu.Unlock()
	if n.Known == nil {
		text = nil
	}
	if err == nil && string(text) == f.noted {
		return
	}
	if err == nil && n.Known == nil {
		err = atomicfile.Remove(f.cfg.Note)
	} else if err == nil {
		err = atomicfile.Write(f.cfg.Note, text, atomicfile.Derived(0o600))
	}
	if err != nil {
		f.cfg.Log.Warn("what the files of services follow is not noted; it matters only if noded is started while there is no master", zap.Error(err))
		return
	}
	f.noted = string(text)
}
