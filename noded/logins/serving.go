package logins

import (
	"cmp"
	"os/user"
	"slices"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
)

// servesAccount reports whether a process of sshd serves the account, also before it is let in.
// The account may have several names. If the title names none, the user of the process decides.
// The processes of other users do not count, whatever their titles claim.
func (d SSHD) servesAccount(p processes.Process, proc processes.Dir) bool {
	if name := p.TitledAccount(); name != "" {
		return d.isNamed(name) && (proc.IsTrusted(p.PID) || d.owns(p, proc))
	}
	return p.ServesChannels() && d.owns(p, proc)
}

func (d SSHD) isNamed(name string) bool { return name == d.Account || sameAccount(name, d.Account) }

func (d SSHD) owns(p processes.Process, proc processes.Dir) bool {
	uid, ok := proc.User(p.PID)
	return ok && uid == d.UID
}

// sameAccount reports whether two names have the same user ID and home.
func sameAccount(a, b string) bool {
	one, err := user.Lookup(a)
	if err != nil {
		return false
	}
	other, err := user.Lookup(b)
	return err == nil && one.Uid == other.Uid && one.HomeDir == other.HomeDir
}

// listProcesses returns sshd's processes, their descendants, and all new processes.
func (s *Sessions) listProcesses(look proctable.Look) ([]processes.Process, error) {
	return proctable.FindTable(s.proc).ListInvolved(look)
}

// selectServing returns the processes of sshd that serve the account, except those that are known to
// belong to another node, or to one of the survey's logins.
func (s *Sessions) selectServing(v survey) (list []processes.Process) {
	oldest := v.taken
	others := map[processes.ID]bool{}
	known := indexByPID(v.logins)
	for _, p := range v.list {
		if s.others[p.ID] {
			others[p.ID] = true
			continue
		}
		hasKnownKey := known[p.PID] != nil && !v.sshd.SeveralMethods // the journal names only the last method
		if p.ServesConnection() && !hasKnownKey {                    // whichever account its title names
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

// recallLogins returns the logins of the last survey that need no second look: the journal has named their
// key, nothing that is revoked concerns them, and sshd serves them with the same processes.
func (s *Sessions) recallLogins(list []processes.Process) (recalled []*login) {
	revoked := s.copyPending()
	known := indexByPID(s.surveyed)
	serving := map[*login][]processes.Process{}
	for _, p := range list {
		if l := cmp.Or(known[p.PID], known[p.Parent]); l != nil && p.BelongsToSSHD() {
			serving[l] = append(serving[l], p)
		}
	}
	for _, l := range s.surveyed {
		from := l.conn.Remote.Addr()
		isSettled := l.known.Logged && l.isAuthenticated() && len(s.record.findDoubts(l.name())) == 0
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

// UseProcesses has the sessions look for processes in another folder than that of this machine, as a
// simulated node must. It must be the first call.
func (s *Sessions) UseProcesses(dir processes.Dir) { s.proc, s.logged.proc = dir, dir }
