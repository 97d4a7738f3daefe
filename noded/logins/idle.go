package logins

import (
	"cmp"
	"slices"
	"time"

	"rolekey/noded/processes"
)

// Connections without a session
//
// sshd writes the file of a login also if it starts no program that could name the file. The
// client can start a session later, on the same connection. So the time has to tell which files
// are possible: a file is written during its login, and no two logins have the same one. Several
// remain if logins overlap, or if an sshd process was killed and left its file behind.

const (
	// startSlack is how much later than its file a login may seem to begin: the kernel counts
	// both in ticks.
	startSlack = 20 * time.Millisecond
	// usualLogin is the time within which a login normally has its file. If all possible files
	// are later, they may be left from other logins, and its own may have been deleted.
	usualLogin = 10 * time.Second
)

// findPossibleFiles fills in the possible files of the logins whose programs name none of their
// own. It ignores files that are newer than the list of logins.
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
	folders := authFolders{uid, map[fileID][]*authFile{}}
	candidates := make([][]*authFile, len(idle))
	for i, l := range idle {
		candidates[i] = l.selectCandidates(folders.listFiles(s.translatePath(l.serves[0].PID, "/tmp")), taken, listed)
	}
	assignFiles(idle, candidates)
}

// selectCandidates returns the files that sshd may have written at this login, the oldest first.
func (l *login) selectCandidates(files []*authFile, taken map[fileID]bool, listed time.Time) []*authFile {
	began := convertToWallTime(l.findEarliestFileTime())
	files = slices.DeleteFunc(slices.Clone(files), func(f *authFile) bool {
		return taken[f.id] || f.created.After(listed) || !l.agreesWithJournal(f) ||
			f.created.Before(began.Add(-startSlack)) || f.created.After(began.Add(loginWindow))
	})
	slices.SortFunc(files, func(a, b *authFile) int { return a.created.Compare(b.created) })
	return files
}

// assignFiles excludes the candidates of each login that other logins need.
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

// findEarliestFileTime returns the earliest time since boot at which sshd can have written the file of an
// authenticated login. The process that serves the login's channels writes it.
func (l *login) findEarliestFileTime() time.Duration {
	first := time.Duration(0)
	for _, p := range l.serves {
		if p.ServesChannels() && (first == 0 || p.Began < first) {
			first = p.Began
		}
	}
	return first
}

// isAuthenticated reports whether the login has certainly passed sshd's checks.
func (l *login) isAuthenticated() bool {
	return slices.ContainsFunc(l.serves, processes.Process.ServesChannels)
}
