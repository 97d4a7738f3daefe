package logins

import "slices"

// matching assigns ExposeAuthInfo files to logins. It is needed when none of a login's processes refers
// to the login's file. Logins and files are represented by indexes.
//
// Timestamps give each login a set of possible files, and no two logins share a file. For example, if
// login A can only have file 1, and login B file 1 or 2, then B has file 2. In general this is a
// maximum matching in a bipartite graph. There may be several such matchings, and nothing shows which
// is the true one. So a file remains possible for a login if at least one maximum matching pairs the
// two.
type matching struct {
	candidates [][]int       // for each login, the files that sshd may have written for it
	wanted     map[int][]int // for each file, the logins that it may belong to
	file       map[int]int   // the file assigned to each login
	login      map[int]int   // the login assigned to each file
}

// matchFiles computes a maximum bipartite matching between logins and files. candidates[l] lists the
// files that may belong to login l.
func matchFiles(candidates [][]int) *matching {
	m := &matching{candidates: candidates, wanted: map[int][]int{}, file: map[int]int{}, login: map[int]int{}}
	for l, files := range candidates {
		for _, f := range files {
			m.wanted[f] = append(m.wanted[f], l)
		}
		m.assignFile(l, map[int]bool{})
	}
	return m
}

// assignFile finds a file for a login, if necessary by moving other logins to other files. This is
// the search for an augmenting path.
func (m *matching) assignFile(l int, tried map[int]bool) bool {
	at := slices.IndexFunc(m.candidates[l], m.isFree)
	if at < 0 {
		at = slices.IndexFunc(m.candidates[l], func(f int) bool {
			seen := tried[f]
			tried[f] = true
			return !seen && m.assignFile(m.login[f], tried)
		})
	}

	if at >= 0 {
		f := m.candidates[l][at]
		m.file[l], m.login[f] = f, l
	}
	return at >= 0
}

func (m *matching) isFree(f int) bool {
	_, taken := m.login[f]
	return !taken
}

// findPossible returns the files that are paired with login l in at least one maximum matching. If some
// maximum matching leaves l without a file, the login's real file may have been deleted. findPossible
// then returns all files in m.candidates[l], and false.
func (m *matching) findPossible(l int) (files []int, certain bool) {
	available, certain := m.findAvailable(l)
	if !certain {
		return m.candidates[l], false
	}
	return slices.DeleteFunc(slices.Clone(m.candidates[l]), func(f int) bool { return !available[f] }), true
}

// findAvailable returns the files that can be made free by releasing the file of login l and moving
// other logins to other files. It returns false if l has no file, or if releasing that file would let
// an unmatched login get a file.
func (m *matching) findAvailable(l int) (map[int]bool, bool) {
	own, ok := m.file[l]
	if !ok {
		return nil, false
	}

	queue := []int{own}
	available := map[int]bool{own: true}
	for f := range m.wanted {
		if m.isFree(f) {
			queue = append(queue, f)
			available[f] = true
		}
	}

	for ; len(queue) > 0; queue = queue[1:] {
		for _, other := range m.wanted[queue[0]] {
			f, ok := m.file[other]
			if !ok {
				return nil, false
			}
			if !available[f] {
				queue = append(queue, f)
				available[f] = true
			}
		}
	}
	return available, true
}
