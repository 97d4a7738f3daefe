package logins

import (
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"
)

// owners maps key fingerprints to the names of the people who own or owned the keys. The name is empty
// for a node's key.
type owners map[string]string

// record is the information about SSH logins that noded keeps across its own restarts. Its files are
// written without fsync, because a reboot closes all connections anyway.
type record struct {
	path string // path of the main file; if empty, nothing is written to disk
	log  *zap.Logger

	mu      sync.Mutex
	data    recordFile
	details []byte // content last written to the details file (see locateDetails)
	found   bool   // true if load found a file from an earlier run, even from before a reboot
	unsaved bool
	failing bool

	written    chan struct{} // closed when writeChanges returns; nil while it is not running
	writeBegan time.Time
}

// addPossibleKeys records that the named connection may have used one of the given revoked keys.
func (r *record) addPossibleKeys(connection string, keys owners) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := owners{}
	maps.Copy(all, r.data.PossibleKeys[connection])
	maps.Copy(all, keys)
	if !maps.Equal(all, r.data.PossibleKeys[connection]) {
		r.data.PossibleKeys[connection] = all
		r.unsaved = true
	}
}

// findPossibleKeys returns a copy of the revoked keys that the named connection may have used.
func (r *record) findPossibleKeys(connection string) owners {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.data.PossibleKeys[connection])
}

// keepPossibleKeys keeps the possible keys (see addPossibleKeys) of the open connections, and forgets
// those of closed connections. The parameter open holds the names of the connections that are still open.
func (r *record) keepPossibleKeys(open map[string]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name := range r.data.PossibleKeys {
		if !open[name] {
			delete(r.data.PossibleKeys, name)
			r.unsaved = true
		}
	}
}

func (r *record) hasPossibleKeys() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.data.PossibleKeys) > 0
}

// beginAudit makes the auditing of logins start at the given time, so that older logins are not copied
// to the audit log. It does so only when this node reads the journal for the first time.
func (r *record) beginAudit(now time.Duration) {
	if !r.found {
		r.markAudited(now)
	}
}

func (r *record) markAudited(at time.Duration) {
	defer r.save()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unsaved = r.unsaved || at > r.data.Audited
	r.data.Audited = max(r.data.Audited, at)
}

func (r *record) lastAudited() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.data.Audited
}
