package logins

import (
	"encoding/json"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/noded/internal/systemd"
)

// owners are the names of the people who had keys, by fingerprint. A node's key has no name.
type owners map[string]string

const recordFormat = 1

// recordFile is the stored form of a record.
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

// record is what noded remembers about logins across its restarts. A reboot ends all
// connections, so the file is not synced.
type record struct {
	path string // empty: nothing is stored
	log  *zap.Logger

	mu      sync.Mutex
	data    recordFile
	found   bool // an earlier run has left a file, perhaps before a reboot
	unsaved bool
	failing bool
}

func (r *record) load() {
	r.data = recordFile{Format: recordFormat, Boot: systemd.ReadBootID(), Doubts: map[string]owners{}, Logins: map[string]knownLogin{}}
	if r.path == "" {
		return
	}
	var stored recordFile
	found, err := atomicfile.ReadFormat(r.path, recordFormat, &stored)
	if err != nil {
		r.log.Error("cannot read the record of unidentified SSH connections", zap.Error(err))
		return
	}
	if r.found = found; stored.Boot == r.data.Boot {
		r.data.Audited = stored.Audited
		maps.Copy(r.data.Doubts, stored.Doubts)
		maps.Copy(r.data.Logins, stored.Logins)
	}
}

// save writes the file if something has changed. After a failure the next call tries again.
func (r *record) save() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.unsaved || r.path == "" {
		return
	}
	text, err := json.Marshal(r.data)
	if err == nil {
		err = atomicfile.Write(r.path, text, atomicfile.Derived(0o600))
	}
	if err != nil && !r.failing {
		r.log.Warn("cannot write the record of SSH connections", zap.Error(err))
	}
	r.unsaved, r.failing = err != nil, err != nil
}

// addDoubts notes that a connection may have these revoked keys.
func (r *record) addDoubts(connection string, keys owners) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := owners{}
	maps.Copy(all, r.data.Doubts[connection])
	maps.Copy(all, keys)
	if !maps.Equal(all, r.data.Doubts[connection]) {
		r.data.Doubts[connection], r.unsaved = all, true
	}
}

// findDoubts returns a copy of the revoked keys that a connection may have.
func (r *record) findDoubts(connection string) owners {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.data.Doubts[connection])
}

// keepDoubts forgets all connections but these.
func (r *record) keepDoubts(open map[string]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name := range r.data.Doubts {
		if !open[name] {
			delete(r.data.Doubts, name)
			r.unsaved = true
		}
	}
}

func (r *record) hasDoubts() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.data.Doubts) > 0
}

// beginAudit leaves out the logins before now if this node has never read the journal.
func (r *record) beginAudit(now time.Duration) {
	if !r.found {
		r.markAudited(now)
	}
}

func (r *record) markAudited(at time.Duration) {
	defer r.save()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.data.Audited, r.unsaved = at, true
}

func (r *record) lastAudited() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.data.Audited
}
