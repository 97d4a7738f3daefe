package logins

import (
	"cmp"
	"os/user"
	"slices"

	"rolekey/noded/system"
)

// servesAccount reports whether p is an sshd process that serves a login to d.Account, authenticated or
// not. It uses the account name in the process title, which may be an alias. If the title has no name,
// it uses the owner of the process. Processes of other unprivileged users never match, whatever their
// titles claim.
func (d SSHD) servesAccount(p system.Process, proc system.ProcDir) bool {
	if name := p.TitledAccount(); name != "" {
		return d.isNamed(name) && (proc.IsTrusted(p.PID) || d.owns(p, proc))
	}
	return p.ServesChannels() && d.owns(p, proc)
}

func (d SSHD) isNamed(name string) bool { return name == d.Account || sameAccount(name, d.Account) }

func (d SSHD) owns(p system.Process, proc system.ProcDir) bool {
	uid, ok := proc.User(p.PID)
	return ok && uid == d.UID
}

// sameAccount reports whether the account names a and b have the same user ID and home directory.
func sameAccount(a, b string) bool {
	one, err := user.Lookup(a)
	if err != nil {
		return false
	}
	other, err := user.Lookup(b)
	return err == nil && one.Uid == other.Uid && one.HomeDir == other.HomeDir
}

// listProcesses returns sshd's processes, their descendants, and all new processes.
func (s *Sessions) listProcesses(look system.Look) ([]system.Process, error) {
	return system.FindProcessTable(s.proc).ListInvolved(look)
}

// selectServing returns the sshd processes in v.list that serve the managed account and still need to
// be examined. It skips those that are known to belong to another node or to one of v.logins. It also
// updates s.others and s.oldest.
func (s *Sessions) selectServing(v snapshot) (list []system.Process) {
	oldest := v.taken
	others := map[system.ProcessID]bool{}
	known := indexByPID(v.logins)

	for _, p := range v.list {
		if s.others[p.ProcessID] {
			others[p.ProcessID] = true
			continue
		}

		// If sshd requires several methods, even a known login may have used another key, because the
		// journal shows only the last method.
		hasKnownKey := known[p.PID] != nil && !v.sshd.SeveralMethods
		if p.ServesConnection() && !hasKnownKey {
			// The connection may have used a revoked key, so track its start time. Do so whichever
			// account the process title shows.
			oldest = min(oldest, p.Began)
		}

		if known[p.PID] == nil && v.sshd.servesAccount(p, s.proc) {
			list = append(list, p)
		}
	}

	s.others = others
	s.noteOldest(oldest)
	return list
}

func indexByPID(logins []*login) map[int]*login {
	index := map[int]*login{}
	for _, l := range logins {
		for _, p := range l.serves {
			index[p.PID] = l
		}
	}
	return index
}

// recallLogins returns copies of the logins from the previous snapshot that need not be examined again.
// That is the case if the journal has confirmed a login's key, no revocation affects the login, and the
// same sshd processes still serve the login.
func (s *Sessions) recallLogins(list []system.Process) (recalled []*login) {
	revoked := s.copyPending()
	known := indexByPID(s.scanned)
	serving := map[*login][]system.Process{}
	for _, p := range list {
		if l := cmp.Or(known[p.PID], known[p.Parent]); l != nil && p.BelongsToSSHD() {
			serving[l] = append(serving[l], p)
		}
	}

	for _, l := range s.scanned {
		from := l.conn.Remote.Addr()
		isSettled := l.known.Logged && l.isAuthenticated() && len(s.record.findPossibleKeys(l.name())) == 0
		hasKey := func(key string) bool { return slices.Contains(l.listCertainKeys(), key) }
		if isSettled && slices.Equal(serving[l], l.serves) && !revoked.hasAddress(from) && !slices.ContainsFunc(revoked.listKeys(from), hasKey) {
			again := &login{conn: l.conn, serves: l.serves}
			if l.auth.own != nil {
				again.auth = l.auth
			}
			recalled = append(recalled, again)
		}
	}
	return recalled
}

// UseProcesses makes s read processes from dir instead of /proc, as a simulated node requires. It must
// be called before any other method.
func (s *Sessions) UseProcesses(dir system.ProcDir) { s.proc, s.logged.proc = dir, dir }
