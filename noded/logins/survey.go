package logins

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

// survey is the state of the account's connections at one moment.
type survey struct {
	sshd    SSHD
	logins  []*login            // this node's, identified as far as possible
	dying   int                 // how many more were ended before, and still have processes
	others  []*login            // of nodes that share this machine, and perhaps its /tmp
	list    []processes.Process // see listProcesses
	taken   time.Duration       // shortly before the logins were listed, counted from the start of the machine
	started time.Duration       // the same moment, by CLOCK_MONOTONIC
	hangups hangups
}

// takeSurvey finds and identifies the logins. Only a full look examines the known ones again. The
// caller holds sweeping.
func (s *Sessions) takeSurvey(ctx context.Context, look proctable.Look) (v survey, err error) {
	if v.sshd, err = s.cfg.SSHD(ctx); err != nil {
		return v, err
	}

	listed := time.Now()
	v.taken = processes.SinceBoot() - startSlack
	v.started = systemd.ReadMonotonic()
	if v.list, err = s.listProcesses(look); err != nil {
		return v, err
	}

	if look == proctable.ForSweep || look == proctable.ForLogin {
		v.logins = s.recallLogins(v.list)
	}
	found, err := s.findLogins(s.selectServing(v))
	if err != nil {
		return v, err
	}

	all := append(v.logins, found...)
	s.surveyed = nil
	s.forgetClosed(all)
	v.logins = slices.DeleteFunc(slices.Clone(all), s.isDying)
	v.dying = len(all) - len(v.logins)
	if len(v.logins) == 0 {
		return v, nil
	}

	v.others = s.findOtherLogins(v, all)
	s.identifyLogins(ctx, v, listed)
	for _, l := range v.logins {
		s.surveyed = append(s.surveyed, new(*l)) // a report changes its logins without the lock
	}

	return v, nil
}

// forgetClosed drops what is remembered about connections that do not exist any more.
func (s *Sessions) forgetClosed(logins []*login) {
	open, running := map[string]bool{}, map[string]bool{}
	for _, l := range logins {
		open[l.name()] = true
		for _, p := range l.serves {
			running[p.Name()] = true
		}
	}
	s.record.dropLogins(func(name string, k knownLogin) bool { return !open[name] && !k.mayHaveProcesses() })
	maps.DeleteFunc(s.ended, func(name string, _ bool) bool { return !running[name] })
	s.record.keepDoubts(open)
}

// findOtherLogins returns the account's logins at the other nodes of this machine. Their files
// would otherwise seem to be left behind.
func (s *Sessions) findOtherLogins(v survey, ours []*login) (others []*login) {
	if len(s.cfg.Local) == 0 {
		return nil
	}
	for _, p := range v.list {
		if !p.ServesChannels() || !v.sshd.servesAccount(p, s.proc) || isSubsystem(p, v.list) {
			continue
		}
		if !slices.ContainsFunc(ours, func(l *login) bool { return l.isServedBy(p.PID) }) {
			others = append(others, &login{serves: []processes.Process{p}})
		}
	}
	return others
}

// isSubsystem reports whether a process is a child of the sshd process that serves a login's
// channels, as internal-sftp is.
func isSubsystem(p processes.Process, list []processes.Process) bool {
	return slices.ContainsFunc(list, func(o processes.Process) bool { return o.PID == p.Parent && o.ServesChannels() })
}

func (s *Sessions) identifyLogins(ctx context.Context, v survey, listed time.Time) {
	s.awaitBacklog(ctx)
	all := slices.Concat(v.logins, v.others)
	s.readAuthInfo(all, v.list, v.sshd.UID)

	s.findEntries(v)
	hasWaited := s.requestLookup(ctx, v.logins)
	if hasWaited {
		s.findEntries(v)
	}

	s.findPossibleFiles(all, v.sshd.UID, listed)
	for _, l := range v.logins {
		l.id = s.recallIdentity(l)
		if l.isIdentified() {
			s.recordLogin(l)
		}
	}
}

// findEntries gives each login its entry of the journal, and marks those that must wait for one.
func (s *Sessions) findEntries(v survey) {
	for _, l := range v.logins {
		l.several = v.sshd.SeveralMethods
		l.journaled = s.cfg.Journal != nil && !v.sshd.Quiet
		hasPassed := s.logged.hasPassed(l) // first, because the entry may come in between
		l.logged = s.logged.findEntry(l)

		_, recorded := s.record.findLogin(l.name())
		expectsEntry := l.journaled && l.logged == nil && !hasPassed
		l.guessed = expectsEntry && !recorded && l.auth.own == nil
	}
}

// recallIdentity returns the identity of a login. The first exact one stays, whatever happens to
// the files later, unless the journal or the session contradicts it.
func (s *Sessions) recallIdentity(l *login) identity {
	id := l.deriveIdentity()
	k, ok := s.record.findLogin(l.name())
	switch {
	case !ok || (l.logged != nil && l.logged.Key != "" && !slices.Contains(k.Keys, l.logged.Key)):
		return id
	case l.auth.own == nil || slices.Equal(id.keys, k.Keys) || l.logged != nil:
		return identity{exact, k.Keys, k.Method}
	}
	return identity{keys: union(id.keys, k.Keys)}
}
