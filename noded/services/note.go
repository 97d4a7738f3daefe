package services

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
)

// stateFile is the JSON format of the state file Config.Note. The file tells a restarted noded which
// grants are installed, so noded need not ask the master. The file contains hashes of secrets, so only
// root may read it.
type stateFile struct {
	Known *known          `json:"known"`
	Made  map[string]made `json:"made"`

	// Tracked is false if the file was last written by release 0.2.0. That release changes files
	// without informing the Tracker, so the Tracker's records are then unreliable.
	Tracked bool `json:"tracked"`
}

// maxStateFile is the maximum size of the state file, in bytes. It exceeds the largest reply that a master
// can send.
const maxStateFile = 128 << 20

// readState loads the state file that an earlier run has written. If the file is missing or damaged, the
// grants are later fetched from the master again.
func (f *Follower) readState() {
	n, err := loadState(f.cfg.Note)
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

func loadState(path string) (*stateFile, error) {
	b, err := atomicfile.ReadPlain(path, maxStateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	n := new(stateFile)
	if err := json.Unmarshal(b, n); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return n, nil
}

// writeState saves the current grants, and the inputs of their files, to the state file if they have
// changed. It does not sync the file, because losing it in a power failure is tolerable.
func (f *Follower) writeState() {
	f.stateMu.Lock()
	defer f.stateMu.Unlock()

	f.status.mu.Lock()
	n := stateFile{Known: f.status.known, Made: f.status.made, Tracked: true}
	text, err := json.Marshal(n)
	f.status.mu.Unlock()

	if n.Known == nil {
		text = nil
	}
	if err == nil && string(text) == f.savedState {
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

	f.savedState = string(text)
}
