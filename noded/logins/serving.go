package logins

import (
	"os/user"
	"time"

	"rolekey/noded/processes"
)

// serves reports whether a process of sshd serves the account, also before it is let in.
// The account may have several names. If the title names none, the user of the process decides.
// The processes of other users do not count, whatever their titles claim.
func (d SSHD) serves(p processes.Process, proc processes.Dir) bool {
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

// oldEnough is the age from which a process does not become one of sshd. One that systemd
// has just forked for a connection still has to execute it.
const oldEnough = 10 * time.Second

// serving lists the processes of sshd that serve the account. Each new map waits for
// that. To be fast it skips the processes that it knows to do something else; the inode
// shows that a PID still means the same process.
func (s *Sessions) serving(d SSHD) (list []processes.Process, err error) {
	oldest := processes.SinceBoot() - startSlack
	all, err := s.proc.IDs()
	if err != nil {
		return nil, err
	}
	others := make(map[int]uint64, len(all))
	for _, n := range all {
		if s.others[n.PID] == n.Inode {
			others[n.PID] = n.Inode
			continue
		}
		p := s.proc.Describe(n)
		if p.ServesConnection() { // whichever account its title names
			oldest = min(oldest, p.Began)
		}
		if d.serves(p, s.proc) {
			list = append(list, p)
		} else if !p.BelongsToSSHD() && p.Began > 0 && processes.SinceBoot()-p.Began > oldEnough {
			others[n.PID] = n.Inode
		}
	}
	s.others = others
	s.noteOldest(oldest)
	return list, nil
}

// UseProcesses has the sessions look for processes in another folder than that of this machine, as a
// simulated node must. It must be the first call.
func (s *Sessions) UseProcesses(dir processes.Dir) { s.proc, s.logged.proc = dir, dir }
