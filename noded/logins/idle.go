package logins

import (
	"bytes"
	"cmp"
	"path/filepath"
	"slices"
	"time"

	"rolekey/noded/processes"
)

// Connections without a session
//
// sshd writes the file of a login also if it starts no program that could name the file. The
// client can start a session later, on the same connection. So if a login names no file, the
// time tells which one is its own: it was written during the login, and nobody else has it.
// If logins with different keys overlap, it remains unknown.

// startSlack is how much later than its file a login may seem to begin: the kernel counts
// both in ticks.
const startSlack = 20 * time.Millisecond

// unnamedFile is a file that sshd has written at a login, and that no program names.
type unnamedFile struct {
	name    string
	text    []byte
	changed time.Time
}

// readUnnamed fills in the keys of logins that name no file. The latest login comes first:
// it owns one of the files that were written since it began.
func (s *Sessions) readUnnamed(logins []*login, uid int) {
	taken := map[string]bool{}
	var idle []*login
	for _, l := range logins {
		for _, name := range l.auth.files {
			taken[name] = true
		}
		if len(l.auth.files) == 0 && l.passed() {
			idle = append(idle, l)
		}
	}
	slices.SortFunc(idle, func(a, b *login) int { return cmp.Compare(b.began(), a.began()) })
	for _, l := range idle {
		found := s.writtenDuring(l, taken, uid)
		if len(found) == 0 || slices.ContainsFunc(found, func(f unnamedFile) bool { return !bytes.Equal(f.text, found[0].text) }) {
			continue
		}
		own := slices.MaxFunc(found, func(a, b unnamedFile) int { return a.changed.Compare(b.changed) })
		taken[own.name] = true
		l.auth.unnamed = own.name
		l.auth.keys, _ = parseAuthFile(own.text)
	}
}

// writtenDuring returns the files that sshd may have written at a login, except those that
// others have.
func (s *Sessions) writtenDuring(l *login, taken map[string]bool, uid int) (found []unnamedFile) {
	pid, began := l.serves[0].PID, clockTime(l.began())
	paths, _ := filepath.Glob(s.seenBy(pid, "/tmp/sshauth.*")) // the pattern is valid
	for _, path := range paths {
		name := "/tmp/" + filepath.Base(path)
		if taken[name] || !authFile.MatchString(name) {
			continue
		}
		text, changed, err := s.readAuthFile(pid, name, uid)
		if err == nil && changed.After(began.Add(-startSlack)) && changed.Before(began.Add(loginWindow)) {
			found = append(found, unnamedFile{name, text, changed})
		}
	}
	return found
}

// passed reports whether the login has certainly passed sshd's checks.
func (l *login) passed() bool {
	return slices.ContainsFunc(l.serves, processes.Process.ServesChannels)
}
