package logins

import (
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"
)

// owners are the names of the people who had keys, by fingerprint. A node's key has no name.
type owners map[string]string

// record is what noded remembers about logins across its restarts. A reboot ends all
// connections, so its files are not synced.
type record struct {
	path string // empty: nothing is stored
	log  *zap.Logger

	mu      sync.Mutex
	data    recordFile
	details []byte // what was last written to the second file
	found   bool   // an earlier run has left a file, perhaps before a reboot
	unsaved bool
	failing bool

	written    chan struct{} // is closed when writeChanges ends; nil: it does not run
	writeBegan time.Time
}

// addDoubts notes that a connection may have these revoked keys.
func (r *record) addDoubts(connection string, keys owners) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := owners{}
	maps.Copy(all, r.data.Doubts[connection])
	maps.Copy(all, keys)
	if !maps.Equal(all, r.data.Doubts[connection]) {
		r.data.Doubts[connection] = all
		r.unsaved = true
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
	r.data.Audited = at
	r.unsaved = true
}

func (r *record) lastAudited() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.data.Audited
}
