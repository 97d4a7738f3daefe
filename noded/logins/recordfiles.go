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
	"rolekey/internal/wake"
	"rolekey/noded/internal/systemd"
)

// The record is stored in two files, so that a rollback loses nothing. Older releases read the first
// one, and 0.4.0 refuses it if a login has details: the members Logged, Certified and From. The second
// file has a complete copy of each login with details. Older releases do not touch it.

const recordFormat = 1

// recordFile is the content of either file.
type recordFile struct {
	Format int    `json:"format"`
	Boot   string `json:"boot"` // the rest is valid only during this boot
	// Audited is the time of the last login in the audit log, by CLOCK_MONOTONIC.
	Audited time.Duration `json:"audited_ns,omitempty"`
	// Doubts has the keys that were revoked while an unidentified connection was open, by the
	// name of the connection. It ends if it turns out to have one of them.
	Doubts map[string]owners `json:"doubts,omitempty"`
	// Logins says how logins were authenticated, by the name of the connection or of the session.
	Logins map[string]knownLogin `json:"logins,omitempty"`
}

func (k knownLogin) hasDetails() bool { return k.Logged || k.Certified != "" || k.From.IsValid() }

func (r *record) locateDetails() string { return strings.TrimSuffix(r.path, ".json") + "-details.json" }

func (r *record) load() {
	r.data = recordFile{Format: recordFormat, Boot: systemd.ReadBootID(), Doubts: map[string]owners{}, Logins: map[string]knownLogin{}}
	if r.path == "" {
		return
	}
	stored, found := r.readFile(r.path)
	r.found = found
	if stored.Boot == r.data.Boot {
		r.data.Audited = stored.Audited
		maps.Copy(r.data.Doubts, stored.Doubts)
		maps.Copy(r.data.Logins, stored.Logins)
	}
	if details, _ := r.readFile(r.locateDetails()); details.Boot == r.data.Boot {
		r.mergeDetails(details.Logins)
	}
	// Release 0.5.0 writes the details into the first file. They move at once, because a rollback
	// may come before the next login.
	r.unsaved = slices.ContainsFunc(slices.Collect(maps.Values(stored.Logins)), knownLogin.hasDetails)
	r.save()
}

func (r *record) readFile(path string) (stored recordFile, found bool) {
	// A power failure can leave the file empty. It then counts as the record of an earlier boot, so
	// that the logins since this boot are audited.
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

// mergeDetails adds what the first file lacks. Where the files differ, the first one counts, because
// an older release may have changed it since.
func (r *record) mergeDetails(copies map[string]knownLogin) {
	for name, complete := range copies {
		k, ok := r.data.Logins[name]
		if !ok { // an older release drops a login whose processes it cannot trace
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

// saveWait is how long a write may hold up its callers. Sweeps must go on while the disk stalls.
const saveWait = time.Second

// save writes the files if something has changed. After a failure the next call tries again.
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
		_ = wake.Pause(context.Background(), left, written)
	}
}

// writeChanges writes until the files are up to date, or a write fails. Only one call runs at a time.
func (r *record) writeChanges() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for err := error(nil); r.unsaved && err == nil; {
		data := r.data
		data.Doubts = maps.Clone(data.Doubts)
		data.Logins = maps.Clone(data.Logins)
		r.unsaved = false
		r.mu.Unlock()
		// In this order, a crash in between does not lose the details that 0.5.0 wrote.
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
