package logins

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/system"
)

// The record of logins is stored in two files, so that a rollback to an older release loses nothing.
// Older releases read only the main file. Release 0.4.0 rejects that file if a login has any of the
// fields Logged, Certified and From, called the "details". So the main file omits these fields. The
// second file, the details file, has a complete copy of each login that has details. Older releases
// leave that file untouched.

const recordFormat = 1

// recordFile is the JSON format of both files that store the record of logins: the main file and the
// details file.
type recordFile struct {
	Format int    `json:"format"`
	Boot   string `json:"boot"` // boot ID; the fields below are valid only during that boot

	// Audited is the time of the last login that was written to the audit log, on CLOCK_MONOTONIC. Release
	// 0.10.0 continues there. This release does so only if it has no position in the journal.
	Audited time.Duration `json:"audited_ns,omitempty"`

	// PossibleKeys maps the name of each unidentified connection to the keys that were revoked while it was
	// open. The connection is ended if it turns out to have used one of them.
	PossibleKeys map[string]owners `json:"doubts,omitempty"`

	// Logins records how each login authenticated, keyed by the name of its connection or session.
	Logins map[string]knownLogin `json:"logins,omitempty"`
}

func (k knownLogin) hasDetails() bool { return k.Logged || k.Certified != "" || k.From.IsValid() }

func (r *record) locateDetails() string { return strings.TrimSuffix(r.path, ".json") + "-details.json" }

func (r *record) load() {
	r.data = recordFile{Format: recordFormat, Boot: system.ReadBootID(), PossibleKeys: map[string]owners{}, Logins: map[string]knownLogin{}}
	if r.path == "" {
		return
	}

	stored, found := r.readFile(r.path)
	r.found = found
	if stored.Boot == r.data.Boot {
		r.data.Audited = stored.Audited
		maps.Copy(r.data.PossibleKeys, stored.PossibleKeys)
		maps.Copy(r.data.Logins, stored.Logins)
	}

	if details, _ := r.readFile(r.locateDetails()); details.Boot == r.data.Boot {
		r.mergeDetails(details.Logins)
	}

	// Release 0.5.0 writes the fields Logged, Certified and From into the main file, and release 0.4.0
	// rejects such a file. Move these fields to the details file at once, because a rollback may happen
	// before the next login causes a save.
	r.unsaved = slices.ContainsFunc(slices.Collect(maps.Values(stored.Logins)), knownLogin.hasDetails)
	r.save()
}

func (r *record) readFile(path string) (stored recordFile, found bool) {
	// The file is written without fsync, so it can be empty after a power failure. Report an empty file
	// as found. Otherwise noded would assume that it is running for the first time, and would omit from
	// the audit log the SSH logins between the reboot and noded's start.
	if info, err := os.Stat(path); err == nil && info.Size() == 0 {
		return recordFile{}, true
	}

	found, err := atomicfile.ReadFormat(path, recordFormat, &stored)
	if err != nil {
		r.log.Error("cannot read the record of SSH connections", zap.Error(err))
		return recordFile{}, false
	}
	return stored, found
}

// mergeDetails completes the logins from the main file with their copies from the details file. If the
// two files conflict, the main file wins, because an older release may have updated only the main file.
func (r *record) mergeDetails(copies map[string]knownLogin) {
	for name, complete := range copies {
		k, ok := r.data.Logins[name]
		if !ok {
			// The main file lacks this login, so take the whole login from the details file. This can
			// happen after a rollback: an older release deletes a login from the main file if it cannot
			// tell which processes the login has started.
			k = complete
		}

		if !k.Logged && slices.Equal(k.Keys, complete.Keys) {
			k.Logged, k.Certified = complete.Logged, complete.Certified
		}
		if !k.From.IsValid() {
			k.From = complete.From
		}
		r.data.Logins[name] = k
	}
}

// saveWait is how long one write of the record may block the callers of save. Revoked logins must be
// ended even while the disk stalls.
const saveWait = time.Second

// save starts writing the record to disk if it has changed, and waits up to saveWait for the write.
// After a failure, the next call tries again.
func (r *record) save() {
	r.mu.Lock()
	if r.unsaved && r.path != "" && r.written == nil {
		r.written = make(chan struct{})
		r.writeBegan = time.Now()
		go r.writeChanges()
	}
	written := r.written
	left := slack.Add(saveWait) - time.Since(r.writeBegan)
	r.mu.Unlock()
	if written != nil {
		_ = task.Pause(context.Background(), left, written)
	}
}

// writeChanges writes until the files are up to date, or a write fails. Only one call runs at a time.
func (r *record) writeChanges() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for err := error(nil); r.unsaved && err == nil; {
		data := r.data
		data.PossibleKeys = maps.Clone(data.PossibleKeys)
		data.Logins = maps.Clone(data.Logins)
		r.unsaved = false

		r.mu.Unlock()
		// Write the details file before the main file. A main file from release 0.5.0 holds the only
		// copy of the fields Logged, Certified and From. If the main file were replaced first, a crash
		// between the two writes would lose these fields.
		err = errors.Join(r.writeDetails(data), r.writeWithoutDetails(data))
		r.mu.Lock()

		if err != nil && !r.failing {
			r.log.Warn("cannot write the record of SSH connections", zap.Error(err))
		}
		r.unsaved = r.unsaved || err != nil
		r.failing = err != nil
	}

	close(r.written)
	r.written = nil
}

func (r *record) writeDetails(data recordFile) error {
	file := recordFile{Format: recordFormat, Boot: data.Boot, Logins: maps.Clone(data.Logins)}
	maps.DeleteFunc(file.Logins, func(_ string, k knownLogin) bool { return !k.hasDetails() })
	text, err := json.Marshal(file)
	if err != nil || bytes.Equal(text, r.details) {
		return err
	}
	if err = atomicfile.Write(r.locateDetails(), text, atomicfile.Derived(0o600)); err == nil {
		r.details = text
	}
	return err
}

func (r *record) writeWithoutDetails(data recordFile) error {
	file := data
	file.Logins = make(map[string]knownLogin, len(data.Logins))
	for name, k := range data.Logins {
		k.Logged = false
		k.Certified = ""
		k.From = netip.AddrPort{}
		file.Logins[name] = k
	}

	text, err := json.Marshal(file)
	if err != nil {
		return err
	}
	return atomicfile.Write(r.path, text, atomicfile.Derived(0o600))
}
