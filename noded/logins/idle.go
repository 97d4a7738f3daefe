package logins

import (
	"cmp"
	"slices"
	"time"

	"rolekey/noded/system"
)

// Identifying connections without a session
//
// sshd writes an ExposeAuthInfo file even for a login that runs no program, but then no SSH_USER_AUTH
// points to the file. Such a login must still be identified, since the client can start a session on it
// later. So files are matched to logins by time: a file is written during its login, and no two logins
// share a file. Several files remain possible if logins overlap, or if a killed sshd process left its
// file behind.

const (
	// startSlack is the tolerance for comparing a login's start time with the creation time of its auth
	// file. The kernel measures both in ticks, so the login may appear to be the later one.
	startSlack = 20 * time.Millisecond

	// usualLogin is the time within which sshd normally writes a login's auth file. Files that were
	// created later may be left over from other logins. If only such files are found for a login, its
	// real file may have been deleted.
	usualLogin = 10 * time.Second
)

// findPossibleFiles determines which auth files may belong to each login, and stores them in
// auth.possible. It does so only for authenticated logins whose own file is unknown. The parameter
// listed is the time at which the logins were listed; files created later are ignored.
func (s *Sessions) findPossibleFiles(logins []*login, uid int, listed time.Time) {
	taken := map[fileID]bool{}
	var idle []*login
	for _, l := range logins {
		if l.auth.own != nil {
			taken[l.auth.own.id] = true
		} else if l.isAuthenticated() {
			idle = append(idle, l)
		}
	}

	slices.SortFunc(idle, func(a, b *login) int { return cmp.Compare(b.findEarliestFileTime(), a.findEarliestFileTime()) })
	folders := authDirCache{uid, map[fileID][]*authFile{}}
	candidates := make([][]*authFile, len(idle))
	for i, l := range idle {
		candidates[i] = l.selectCandidates(folders.listFiles(s.translatePath(l.serves[0].PID, "/tmp")), taken, listed)
	}

	assignFiles(idle, candidates)
}

// selectCandidates returns the auth files that sshd may have written for the login l, oldest first. It
// skips the files of other logins, which are in the argument "taken". It also skips files created after
// the given time.
func (l *login) selectCandidates(files []*authFile, taken map[fileID]bool, listed time.Time) []*authFile {
	began := convertToWallTime(l.findEarliestFileTime())
	files = slices.DeleteFunc(slices.Clone(files), func(f *authFile) bool {
		return taken[f.id] || f.created.After(listed) || !l.agreesWithJournal(f) ||
			f.created.Before(began.Add(-startSlack)) || f.created.After(began.Add(loginWindow))
	})
	slices.SortFunc(files, func(a, b *authFile) int { return a.created.Compare(b.created) })
	return files
}

// assignFiles matches auth files to logins, and stores the result in each login's auth field.
// candidates[i] lists the files that may belong to idle[i]. Files that must belong to other logins are
// ruled out.
func assignFiles(idle []*login, candidates [][]*authFile) {
	files, numbered := numberFiles(candidates)
	m := matchFiles(numbered)
	for i, l := range idle {
		possible, certain := m.findPossible(i)
		for _, f := range possible {
			l.auth.possible = append(l.auth.possible, files[f])
		}
		if f, ok := m.file[i]; ok {
			l.auth.assigned = files[f]
		}
		l.auth.complete = certain && l.auth.possible[0].created.Before(convertToWallTime(l.findEarliestFileTime()+usualLogin))
	}
}

func numberFiles(candidates [][]*authFile) (files []*authFile, numbered [][]int) {
	numbers := map[*authFile]int{}
	numbered = make([][]int, len(candidates))
	for i, list := range candidates {
		for _, f := range list {
			if _, ok := numbers[f]; !ok {
				numbers[f] = len(files)
				files = append(files, f)
			}
			numbered[i] = append(numbered[i], numbers[f])
		}
	}
	return files, numbered
}

// findEarliestFileTime returns the earliest time, since boot, at which sshd can have written the
// login's auth file. This is the start of the process that serves the login's channels, which writes
// the file. It returns 0 if the login is not authenticated.
func (l *login) findEarliestFileTime() time.Duration {
	first := time.Duration(0)
	for _, p := range l.serves {
		if p.ServesChannels() && (first == 0 || p.Began < first) {
			first = p.Began
		}
	}
	return first
}

// isAuthenticated reports whether sshd has certainly authenticated the login, which is shown by a
// process that serves SSH channels.
func (l *login) isAuthenticated() bool {
	return slices.ContainsFunc(l.serves, system.Process.ServesChannels)
}
