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

	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

// cause is what a login is ended for.
type cause string

const (
	byKey     cause = "key"      // it has a revoked key
	byDoubt   cause = "doubtful" // one of its possible files names a revoked key, and no journal can tell
	byAddress cause = "address"  // it comes from a node that lost its authorization
)

// verdict says why a login ends. The zero verdict lets it stay.
type verdict struct {
	cause       cause
	key, person string // the revoked key, and whose it was
}

// endRevoked ends the revoked logins of a survey. It returns how many logins need another sweep: those
// that it has ended, those that are still exiting, and those whose key sshd may be about to report. For a
// login that stays although its key is uncertain, it records the revoked keys, in case it has one of them.
func (s *Sessions) endRevoked(ctx context.Context, revoked revocation, v survey) (found int) {
	defer s.record.save()
	defer s.watchUnfinished(v)

	if len(v.logins) == 0 || (revoked.isEmpty() && !s.record.hasDoubts()) {
		return v.dying
	}

	now := s.cfg.Admits(ctx)
	verdicts := map[*login]verdict{}
	for _, l := range v.logins {
		why := revoked.judgeLogin(l, s.listRevokedKeys(revoked, l, now), now)
		wait := v.sshd.Tells && revoked.shouldAwaitKey(l, why.cause, processes.SinceBoot())
		if why.cause != "" || wait {
			found++
		}

		if why.cause != "" && !wait {
			verdicts[l] = why
		} else if revoked.mayHaveAdmitted(l) && s.isKeyUncertain(l) {
			s.record.addDoubts(l.name(), s.nameKeys(revoked.listKeys(l.conn.Remote.Addr())))
		}
	}

	removeFiles(v, verdicts)
	list := s.suspendLogins(v, verdicts)
	for l, why := range verdicts {
		s.endLogin(l, list, why)
	}

	return found + v.dying
}

// isKeyUncertain reports whether the key of a login is not known exactly, or the journal may yet name another.
func (s *Sessions) isKeyUncertain(l *login) bool {
	return l.id.certainty != exact || (s.cfg.Journal != nil && l.logged == nil)
}

// suspendLogins stops the processes of the logins that are about to be ended, and then lists the
// processes again. One that sshd has started since the survey would otherwise keep the connection, and no entry
// of the journal names it.
func (s *Sessions) suspendLogins(v survey, ending map[*login]verdict) []processes.Process {
	if len(ending) == 0 {
		return v.list
	}
	for l := range ending {
		for _, p := range l.serves {
			s.proc.SendSignal(p, syscall.SIGSTOP)
		}
	}
	list, err := s.listProcesses(proctable.ForSweep)
	if err != nil {
		return v.list // the next sweep reports it
	}
	return list
}

// revokedKeys are the keys that a login must not have.
type revokedKeys struct {
	all      owners
	accepted owners // those that sshd still accepted when the login began
}

// listRevokedKeys combines a revocation with the earlier ones that the login has outlived, except
// for keys that the map has given back.
func (s *Sessions) listRevokedKeys(r revocation, l *login, now Access) revokedKeys {
	from := l.conn.Remote.Addr()
	out := revokedKeys{all: s.nameKeys(r.listKeys(from)), accepted: owners{}}
	if r.mayHaveAdmitted(l) {
		maps.Copy(out.accepted, out.all)
	}
	for key, person := range s.record.findDoubts(l.name()) {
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

// mayHaveAdmitted reports whether a login began while sshd accepted something that is revoked.
func (r revocation) mayHaveAdmitted(l *login) bool {
	return r.refused == 0 || l.findStartTime() <= r.refused
}

// grace says how long to wait for sshd to tell how a login was made.
type grace struct {
	age   time.Duration // at most this long after the login began
	after time.Duration // at most this long after sshd began to refuse the key
}

// The wait for a node's login is short, because its address can decide instead. A person may come from any
// address, and is recognized only by the key.
var (
	withNodes  = grace{time.Second, 100 * time.Millisecond}
	withPeople = grace{5 * time.Second, 500 * time.Millisecond}
)

// shouldAwaitKey reports whether sshd may soon tell how a login was made: in the journal, or with the first
// program that it starts. why is what the login would be ended for as it is. Logins that
// began after the refusal do not matter.
func (r revocation) shouldAwaitKey(l *login, why cause, now time.Duration) bool {
	p := withNodes
	isUnaffected := why == "" && (!r.people || l.isIdentified())
	switch {
	case r.isEmpty(), why == byKey, isUnaffected:
		return false
	case why != byAddress && r.people:
		p = withPeople
	}
	hasSSHDTold := len(l.auth.files) > 0 || (l.logged != nil && l.logged.Key != "")
	if hasSSHDTold || now-l.findStartTime() > p.age {
		return false
	}
	return r.refused == 0 || (l.findStartTime() <= r.refused && now-r.refused < p.after)
}

// judgeLogin returns what a login is ended for.
//
// A login that has a revoked key ends, wherever it comes from. Without a journal, so does one that may
// have it, if it began while sshd accepted the key. A login from a revoked address stays in two cases: it
// began after sshd refused all that is revoked, or trusted information says that sshd still
// accepts what it was made with.
func (r revocation) judgeLogin(l *login, revoked revokedKeys, now Access) verdict {
	for _, key := range l.listCertainKeys() {
		if person, ok := revoked.all[key]; ok {
			return verdict{byKey, key, person}
		}
	}
	for _, key := range l.id.keys {
		if person, ok := revoked.accepted[key]; ok && !l.journaled {
			return verdict{byDoubt, key, person}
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

// isStillAccepted reports whether trusted information says that sshd would accept the login again.
// A certificate is accepted because of its authority, which no map revokes, unless it has a node's key.
func (l *login) isStillAccepted(now Access) bool {
	trusted := l.known.Logged
	keys := l.known.Keys
	certified := []string{l.known.Certified}
	if !trusted && l.auth.trusted && l.agreesWithJournal(l.auth.own) {
		trusted = true
		keys = listFingerprints(l.auth.keys)
		certified = l.auth.own.certified
	}

	// No program names the file of an idle connection. Its identity may be from the record, and the file gone.
	if !trusted && l.isIdentified() && len(l.auth.files) == 0 {
		file := cmp.Or(l.auth.assigned, &authFile{})
		trusted = len(l.id.keys) > 0 || file.plain
		keys = l.id.keys
		certified = file.certified
	}

	return trusted && !slices.ContainsFunc(keys, func(key string) bool {
		_, ofNode := (Access{Ours: now.Ours}).findKey(key)
		isAcceptedByAuthority := !ofNode && slices.Contains(certified, key)
		if isAcceptedByAuthority {
			return false
		}
		k, ok := now.findKey(key)
		return !ok || !now.Lets(k, l.conn.Remote.Addr())
	})
}

// removeFiles removes the files of logins that are about to be ended: sshd does that itself,
// unless it is killed. A file that is left behind would make other connections doubtful.
func removeFiles(v survey, ending map[*login]verdict) {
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

// endLogin kills the processes of sshd that serve a login, and hangs up on what they
// started, as if a terminal was closed. Ganeti's daemons and instances get no signal.
func (s *Sessions) endLogin(l *login, list []processes.Process, why verdict) {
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

	s.hangups.add(systemd.FindSessionID(s.proc, l.findOldestProcess().PID), l.conn.Remote)
	for _, p := range l.serves {
		s.ended[p.Name()] = true
		for _, child := range s.proc.OmitGaneti(s.root, processes.Descendants(p.PID, list)) {
			sig := syscall.SIGHUP
			if processes.IsSSHD(child.Title) {
				sig = syscall.SIGKILL
				s.ended[child.Name()] = true
			}
			s.proc.SendSignal(child, sig)
		}
		s.proc.SendSignal(p, syscall.SIGKILL)
	}
}

// isDying reports whether all processes of a login were killed. They exit in any order, and the login's
// name changes with the first.
func (s *Sessions) isDying(l *login) bool {
	return !slices.ContainsFunc(l.serves, func(p processes.Process) bool { return !s.ended[p.Name()] })
}
