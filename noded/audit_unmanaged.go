package noded

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// removalTime is how long an unmanaged key must be missing before its removal is logged. A program that rewrites a
// key file in place leaves it empty for a moment.
const removalTime = time.Second

// auditUnmanagedKeys logs root's authorized keys that Rolekey did not install: all of them after each call of
// auditAllAccess, and in between those that were added or removed. It runs in its own goroutine, because it has to
// wait for sshd and the disk.
func (m *member) auditUnmanagedKeys(ctx context.Context) error {
	var logged loggedKeys
	var recheck <-chan time.Time
	for {
		select {
		case <-m.logged.keysDue:
		case <-recheck:
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		isListDue := m.logged.needsKeyList.Swap(false)
		read := m.ssh.ListKnownRootKeys
		if isListDue {
			read = m.ssh.RootKeys
		}

		found := read(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx) // the read was cut short, so it says nothing about the keys
		}
		m.unmanaged.add(found.Keys)

		switch changes, areExact := logged.compare(found, time.Now()); {
		case isListDue:
			m.auditAll(append(changes, logged.list(found)...))
		case areExact:
			m.auditAll(changes)
		default:
			m.auditAllAccess(false)
		}

		recheck = nil
		if logged.hasMissing() {
			recheck = time.After(removalTime)
		}
	}
}

func (m *member) auditAll(events []audit.Event) {
	for _, e := range events {
		m.audit.Write(e)
	}
}

// requestKeyRead has auditUnmanagedKeys read the key files again, and returns at once.
func (m *member) requestKeyRead() { task.Poke(m.logged.keysDue) }

// checkUnmanagedKeys has the unmanaged keys read again, unless a recent probe of root's keys shows that they are
// unchanged. That probe runs for each beacon, so an idle node reads no file for this check.
func (m *member) checkUnmanagedKeys() {
	count, isCurrent := m.keyHealth.changes.readCount()
	if last := m.logged.keyChanges.Swap(count); last != count || !isCurrent {
		m.requestKeyRead()
	}
}

// findUnmanagedComment returns the comment of the present or recently removed unmanaged key with the given
// fingerprint, or "". It never waits, because the code that ends revoked sessions also looks up keys. An unknown key
// may be in a file that the kernel does not watch, so the files are then read again, before the key is deleted.
func (m *member) findUnmanagedComment(fingerprint string) string {
	comment, needsRead := m.unmanaged.find(fingerprint)
	if needsRead {
		m.requestKeyRead()
	}
	return comment
}

// loggedKeys holds the unmanaged keys that are present according to the audit log. The zero value means that no
// list was logged yet.
type loggedKeys struct {
	keys         map[string]loggedKey // keyed by identifyKey
	isIncomplete bool                 // the last list has said that sshd may accept other keys, too
}

type loggedKey struct {
	rpc.RootKey
	missing time.Time // when a read first lacked the key; zero while the key is present
}

// list returns the events of a complete list of the keys in found, and records them as logged.
func (l *loggedKeys) list(found rpc.RootKeysReply) (events []audit.Event) {
	l.keys = map[string]loggedKey{}
	l.isIncomplete = isIncomplete(found)

	for _, k := range found.Keys {
		if !k.Refuses {
			l.keys[identifyKey(k)] = loggedKey{RootKey: k}
			events = append(events, audit.Event{Act: audit.UnmanagedKey, Target: locateKey(k), After: describeUnmanagedKey(k)})
		}
	}

	if l.isIncomplete {
		events = append(events, audit.Event{Act: audit.UnmanagedKey, Outcome: audit.Failed})
	}
	return events
}

// compare returns an event for each key that was added, and for each key that has been missing for removalTime. It
// records the events as logged. areExact is false, and there are no events, if only a new list can express the change.
func (l *loggedKeys) compare(found rpc.RootKeysReply, now time.Time) (events []audit.Event, areExact bool) {
	if l.keys == nil || l.isIncomplete != isIncomplete(found) {
		return nil, false
	}

	present := map[string]bool{}
	for _, k := range found.Keys {
		if k.Refuses {
			continue
		}

		id := identifyKey(k)
		if _, isLogged := l.keys[id]; !isLogged {
			events = append(events, audit.Event{Act: audit.UnmanagedKey, Op: "added", Target: locateKey(k), After: describeUnmanagedKey(k)})
		}
		l.keys[id] = loggedKey{RootKey: k}
		present[id] = true
	}

	// In a truncated list, a key may come or go merely because another line does.
	if hasChanged := len(events) > 0 || len(present) < len(l.keys); hasChanged && found.Truncated {
		return nil, false
	}
	return append(events, l.dropMissing(present, now)...), true
}

// dropMissing forgets the keys that have not been present for removalTime, and returns an event for each.
func (l *loggedKeys) dropMissing(present map[string]bool, now time.Time) (events []audit.Event) {
	for _, id := range slices.Sorted(maps.Keys(l.keys)) {
		switch k := l.keys[id]; {
		case present[id]:
		case k.missing.IsZero():
			l.keys[id] = loggedKey{k.RootKey, now}
		case now.Sub(k.missing) >= removalTime:
			delete(l.keys, id)
			events = append(events, audit.Event{Act: audit.UnmanagedKey, Op: "removed", Target: locateKey(k.RootKey), Before: describeUnmanagedKey(k.RootKey)})
		}
	}
	return events
}

// hasMissing reports whether a key is missing whose removal is not logged yet.
func (l *loggedKeys) hasMissing() bool {
	for _, k := range l.keys {
		if !k.missing.IsZero() {
			return true
		}
	}
	return false
}

// isIncomplete reports whether sshd may accept unmanaged keys that found lacks.
func isIncomplete(found rpc.RootKeysReply) bool { return len(found.Problems)+len(found.Sources) > 0 }

// identifyKey returns a text that differs between two lines unless they differ only in their place within one file.
func identifyKey(k rpc.RootKey) string { return fmt.Sprintf("%q %q", k.File, describeUnmanagedKey(k)) }

func locateKey(k rpc.RootKey) string { return fmt.Sprintf("%s:%d", k.File, k.Line) }

func describeUnmanagedKey(k rpc.RootKey) audit.Values {
	values := audit.Values{"key": sshkeys.Fingerprint(k.Key), "comment": k.Comment}
	if len(k.Options) > 0 {
		values["options"] = strings.Join(k.Options, ",")
	}
	if !k.Expires.IsZero() {
		values["until"] = k.Expires.Format(time.RFC3339)
	}
	return values
}
