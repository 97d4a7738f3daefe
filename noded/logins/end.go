package logins

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"go.uber.org/zap"

	"rolekey/noded/system"
)

// cause is the reason for ending a login.
type cause string

const (
	byKey cause = "key" // the login used a revoked key
	// byPossibleKey means that a revoked key appears in an auth file that may belong to the login. It applies
	// only if sshd does not log to a journal.
	byPossibleKey cause = "doubtful"
	byAddress     cause = "address" // the login comes from the address of a node that lost its authorization
)

// verdict is the decision to end a login, with the reason. The zero verdict leaves the login open.
type verdict struct {
	cause       cause
	key, person string // fingerprint of the revoked key, and the name of its owner
}

// endRevoked applies a revocation to the snapshot v, and ends the affected logins. A login with an
// uncertain key may stay open. If that login began while sshd may still have accepted the revoked keys,
// these keys are recorded for the login, in case it later turns out to have used one of them.
//
// endRevoked returns the number of logins that need to be checked again: those that it has ended, those
// that are still exiting, and those whose key sshd may be about to reveal.
func (s *Sessions) endRevoked(ctx context.Context, revoked revocation, v snapshot) (found int) {
	defer s.record.save()
	defer s.watchUnfinished(v)

	if len(v.logins) == 0 || (revoked.isEmpty() && !s.record.hasPossibleKeys()) {
		return v.dying
	}

	s.noteOpenLogins(revoked, v.logins)

	now := s.cfg.Admits(ctx)
	verdicts := map[*login]verdict{}
	for _, l := range v.logins {
		why := revoked.judgeLogin(l, s.listRevokedKeys(revoked, l, now), now)
		wait := v.sshd.Tells && revoked.shouldAwaitKey(l, why.cause, system.SinceBoot())
		if why.cause != "" || wait {
			found++
		}

		if why.cause != "" && !wait {
			verdicts[l] = why
		} else if revoked.mayHaveAdmitted(l) && s.isKeyUncertain(l) {
			s.record.addPossibleKeys(l.name(), s.nameKeys(revoked.listKeys(l.conn.Remote.Addr())))
		}
	}

	removeFiles(v, verdicts)
	list := s.suspendLogins(v, verdicts)
	for l, why := range verdicts {
		s.endLogin(l, list, why)
	}

	return found + v.dying
}

// isKeyUncertain reports whether the key of l is not known exactly, or could still be contradicted by a
// journal entry that has not arrived.
func (s *Sessions) isKeyUncertain(l *login) bool {
	return l.id.certainty != exact || (s.cfg.Journal != nil && l.logged == nil)
}

// suspendLogins sends SIGSTOP to the sshd processes of the logins that are about to be ended, and
// returns a fresh process list. Without this, a process that sshd has forked since the snapshot v would
// survive and keep the connection open, and no journal entry would identify that process.
func (s *Sessions) suspendLogins(v snapshot, ending map[*login]verdict) []system.Process {
	if len(ending) == 0 {
		return v.list
	}

	for l := range ending {
		for _, p := range l.serves {
			s.proc.SendSignal(p, syscall.SIGSTOP)
		}
	}

	list, err := s.listProcesses(system.ForCleanup)
	if err != nil {
		return v.list // use the old list; the next cleanup pass reports the error
	}
	return list
}

// revokedKeys are the revoked keys against which one login is checked.
type revokedKeys struct {
	all owners
	// accepted holds only those revoked keys that sshd still accepted when the login began.
	accepted owners
}

// listRevokedKeys returns the keys that l must not have used: those revoked by r, and those recorded
// for l by earlier revocations. A recorded key is left out if it is authorized again. The argument
// "now" lists the currently authorized keys.
func (s *Sessions) listRevokedKeys(r revocation, l *login, now Access) revokedKeys {
	from := l.conn.Remote.Addr()
	out := revokedKeys{all: s.nameKeys(r.listKeys(from)), accepted: owners{}}
	if r.mayHaveAdmitted(l) {
		maps.Copy(out.accepted, out.all)
	}

	for key, person := range s.record.findPossibleKeys(l.name()) {
		k, ok := now.findKey(key)
		isAllowedAgain := ok && now.admitsKey(k, []netip.Prefix{netip.PrefixFrom(from, from.BitLen())})
		if !isAllowedAgain {
			out.all[key], out.accepted[key] = person, person
		}
	}
	return out
}

func (s *Sessions) nameKeys(keys []string) owners {
	names := owners{}
	for _, key := range keys {
		names[key] = s.findOwner(key).Person
	}
	return names
}

// mayHaveAdmitted reports whether l began while sshd may still have accepted the credentials that r
// revokes.
func (r revocation) mayHaveAdmitted(l *login) bool {
	return r.refused == 0 || l.findStartTime() <= r.refused
}

// grace limits how long a revocation waits for sshd to reveal how a login authenticated.
type grace struct {
	age   time.Duration // maximum wait, measured from the start of the login
	after time.Duration // maximum wait, measured from when sshd began to refuse the revoked key
}

// Grace periods for learning a login's key after a node or a person was revoked. The wait is short for
// nodes, because their logins can also be recognized by address. A person may connect from any address,
// and is recognized only by the key.
var (
	nodeGrace   = grace{time.Second, 100 * time.Millisecond}
	personGrace = grace{5 * time.Second, 500 * time.Millisecond}
)

// shouldAwaitKey reports whether to postpone the decision about the login l, because its key may soon
// be known. sshd reveals the key in the journal, or through the session's first program. The result is
// false for a login that began after sshd started to refuse the revoked keys.
//
// The argument "why" is the current reason to end l ("" if none), and the argument "now" is the time
// since boot.
func (r revocation) shouldAwaitKey(l *login, why cause, now time.Duration) bool {
	p := nodeGrace
	isUnaffected := why == "" && (!r.people || l.isIdentified())
	switch {
	case r.isEmpty(), why == byKey, isUnaffected:
		return false
	case why != byAddress && r.people:
		p = personGrace
	}

	hasSSHDTold := len(l.auth.files) > 0 || (l.logged != nil && l.logged.Key != "")
	if hasSSHDTold || now-l.findStartTime() > p.age {
		return false
	}
	return r.refused == 0 || (l.findStartTime() <= r.refused && now-r.refused < p.after)
}

// judgeLogin decides whether l must be ended, and why.
//
// A login that used a revoked key is ended, wherever it comes from. If sshd does not log to a journal,
// it is enough that the login may have used the key, provided that sshd still accepted the key when the
// login began.
//
// A login from a revoked address is ended too, with two exceptions. The login stays open if it began
// after sshd started to refuse everything that r revokes. It also stays open if trusted information
// shows that sshd still accepts the login's credentials.
func (r revocation) judgeLogin(l *login, revoked revokedKeys, now Access) verdict {
	for _, key := range l.listCertainKeys() {
		if person, ok := revoked.all[key]; ok {
			return verdict{byKey, key, person}
		}
	}

	for _, key := range l.id.keys {
		if person, ok := revoked.accepted[key]; ok && !l.journaled {
			return verdict{byPossibleKey, key, person}
		}
	}

	if r.mayHaveAdmitted(l) && r.hasAddress(l.conn.Remote.Addr()) && !l.isStillAccepted(now) {
		return verdict{cause: byAddress}
	}
	return verdict{}
}

func (r revocation) hasAddress(a netip.Addr) bool {
	return slices.ContainsFunc(r.From, func(p netip.Prefix) bool { return p.Contains(a) })
}

// isStillAccepted reports whether trusted information shows that sshd would accept the login's
// credentials again. The argument "now" lists the currently authorized keys. A certificate is treated
// as accepted, because sshd trusts the certificate's CA, and no map revokes that trust. The exception
// is a certificate for a node's key, which is checked like a plain key.
func (l *login) isStillAccepted(now Access) bool {
	trusted := l.known.Logged
	keys := l.known.Keys
	certified := []string{l.known.Certified}
	if !trusted && l.auth.trusted && l.agreesWithJournal(l.auth.own) {
		trusted = true
		keys = listFingerprints(l.auth.keys)
		certified = l.auth.own.certified
	}

	// An idle connection runs no program that refers to an auth file, so use the identity in l.id. The
	// auth file itself may be gone, because l.id may come from what noded stored about the login
	// earlier.
	if !trusted && l.isIdentified() && len(l.auth.files) == 0 {
		file := cmp.Or(l.auth.assigned, &authFile{})
		trusted = len(l.id.keys) > 0 || file.plain
		keys = l.id.keys
		certified = file.certified
	}

	return trusted && !slices.ContainsFunc(keys, func(key string) bool {
		_, ofNode := (Access{Ours: now.Ours}).findKey(key)
		isAcceptedByUserCA := !ofNode && slices.Contains(certified, key)
		if isAcceptedByUserCA {
			return false
		}
		k, ok := now.findKey(key)
		return !ok || !now.Lets(k, l.conn.Remote.Addr())
	})
}

// removeFiles deletes the ExposeAuthInfo files of the logins in ending. sshd normally deletes them, but
// cannot when it is killed. A stale file could be attributed to other connections, and make their keys
// uncertain.
func removeFiles(v snapshot, ending map[*login]verdict) {
	needed := map[*authFile]bool{}
	for _, l := range slices.Concat(v.logins, v.others) {
		if _, ends := ending[l]; !ends {
			for _, f := range l.auth.possible {
				needed[f] = true
			}
		}
	}

	for l := range ending {
		if l.auth.own != nil {
			_ = os.Remove(l.auth.own.path)
		}

		interchangeable := l.auth.deriveIdentity().certainty == exact
		for _, f := range l.auth.possible {
			if !needed[f] || (interchangeable && f == l.auth.assigned) {
				_ = os.Remove(f.path)
			}
		}
	}
}

// endLogin kills the sshd processes that serve l, and sends SIGHUP to the programs that they started,
// as if a terminal had been closed. Ganeti's daemons and instances get no signal.
func (s *Sessions) endLogin(l *login, list []system.Process, why verdict) {
	s.cfg.Log.Warn("ending an SSH session that lost its authorization",
		zap.Int("pid", l.findOldestProcess().PID), zap.String("title", l.findOldestProcess().Title),
		zap.String("from", formatRemote(l.conn.Remote)),
		zap.String("told_by", string(why.cause)), zap.String("key", why.key))
	s.auditEnd(l, why)

	revoked := why.key
	if why.cause == byAddress && !l.isUnfinished() {
		revoked = s.findFormerNode(l.conn.Remote.Addr())
	}
	s.countEnded(revoked, l.conn)

	s.hangups.add(system.FindSessionID(s.proc, l.findOldestProcess().PID), l.conn.Remote)
	for _, p := range l.serves {
		s.ended[p.Name()] = true
		for _, child := range s.proc.OmitGaneti(s.root, system.Descendants(p.PID, list)) {
			sig := syscall.SIGHUP
			if system.IsSSHD(child.Title) {
				sig = syscall.SIGKILL
				s.ended[child.Name()] = true
			}
			s.proc.SendSignal(child, sig)
		}
		s.proc.SendSignal(p, syscall.SIGKILL)
	}
}

// isDying reports whether all sshd processes of l have already been sent SIGKILL. This is tracked for
// each process and not by l.name(), because they exit in any order, and the name changes when the
// oldest exits.
func (s *Sessions) isDying(l *login) bool {
	return !slices.ContainsFunc(l.serves, func(p system.Process) bool { return !s.ended[p.Name()] })
}
