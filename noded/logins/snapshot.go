package logins

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/noded/system"
)

// snapshot describes the SSH connections to the managed account at one moment.
type snapshot struct {
	sshd   SSHD
	logins []*login // logins to this node, identified as far as possible
	dying  int      // number of logins that were killed but still have processes
	// If several nodes run on this machine, the field "others" holds the logins to the other nodes.
	// sshd may write the auth files of all nodes' logins to the same /tmp.
	others []*login
	list   []system.Process // sshd's processes, their descendants, and all new processes
	// The field "taken" is when the snapshot began, measured since boot like the start time of a
	// process. It is set slightly early, because the kernel rounds start times to clock ticks.
	taken time.Duration
	// The field "started" is when the snapshot began, measured on CLOCK_MONOTONIC like the start time
	// of a logind session.
	started time.Duration
	hangups hangups
}

// takeSnapshot lists the current logins and determines how each authenticated. Unless the argument look
// requests a full scan of the processes, takeSnapshot reuses the previous results for logins that are
// already identified and unchanged. The caller must hold s.cleanupLock.
func (s *Sessions) takeSnapshot(ctx context.Context, look system.Look) (v snapshot, err error) {
	if v.sshd, err = s.cfg.SSHD(ctx); err != nil {
		return v, err
	}

	listed := time.Now()
	v.taken = system.SinceBoot() - startSlack
	v.started = system.ReadMonotonic()
	if v.list, err = s.listProcesses(look); err != nil {
		return v, err
	}

	if look == system.ForCleanup || look == system.ForLogin {
		v.logins = s.recallLogins(v.list)
	}
	found, err := s.findLogins(s.selectServing(v))
	if err != nil {
		return v, err
	}

	all := append(v.logins, found...)
	s.scanned = nil
	s.forgetClosed(all)
	v.logins = slices.DeleteFunc(slices.Clone(all), s.isDying)
	v.dying = len(all) - len(v.logins)
	if len(v.logins) == 0 {
		return v, nil
	}

	v.others = s.findOtherLogins(v, all)
	s.identifyLogins(ctx, v, listed)
	for _, l := range v.logins {
		// Store a copy, because makeReport modifies v.logins without holding the lock.
		s.scanned = append(s.scanned, new(*l))
	}

	return v, nil
}

// forgetClosed discards the stored state of connections that have closed. logins lists those that still
// exist.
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
	s.record.keepPossibleKeys(open)
}

// findOtherLogins returns the logins to the managed account on other nodes that share this machine. If
// these logins were ignored, their auth files in /tmp would appear to be stale files that belong to no
// login.
func (s *Sessions) findOtherLogins(v snapshot, ours []*login) (others []*login) {
	if len(s.cfg.Local) == 0 {
		return nil
	}
	for _, p := range v.list {
		if !p.ServesChannels() || !v.sshd.servesAccount(p, s.proc) || isSubsystem(p, v.list) {
			continue
		}
		if !slices.ContainsFunc(ours, func(l *login) bool { return l.isServedBy(p.PID) }) {
			others = append(others, &login{serves: []system.Process{p}})
		}
	}
	return others
}

// isSubsystem reports whether a process is a child of the sshd process that serves a login's
// channels, as internal-sftp is.
func isSubsystem(p system.Process, list []system.Process) bool {
	return slices.ContainsFunc(list, func(o system.Process) bool { return o.PID == p.Parent && o.ServesChannels() })
}

func (s *Sessions) identifyLogins(ctx context.Context, v snapshot, listed time.Time) {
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

// findEntries attaches the matching journal entry to each login in v. If a login's entry is still
// expected, it sets the field "guessed". The exceptions are logins that are already stored in s.record,
// and logins whose own auth file is known.
func (s *Sessions) findEntries(v snapshot) {
	for _, l := range v.logins {
		l.severalMethods = v.sshd.SeveralMethods
		l.journaled = s.cfg.Journal != nil && !v.sshd.Quiet
		// Call hasPassed before findEntry. In the other order, an entry that arrives between the two
		// calls would be taken as permanently missing.
		hasPassed := s.logged.hasPassed(l)
		l.logged = s.logged.findEntry(l)

		_, recorded := s.record.findLogin(l.name())
		expectsEntry := l.journaled && l.logged == nil && !hasPassed
		l.guessed = expectsEntry && !recorded && l.auth.own == nil
	}
}

// recallIdentity returns how l authenticated. It prefers what noded recorded when it first identified
// the login, so that later changes to the auth files have no effect.
//
// There are two exceptions. If the journal shows a key that was not recorded, the recorded keys are
// ignored. If the login has no journal entry and its own auth file shows different keys, the login is
// treated as unidentified.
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
