package logins

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/internal/audit"
	"rolekey/internal/safetext"
	"rolekey/internal/unchecked"
	"rolekey/internal/wake"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
	"rolekey/rpc"
)

// Logind has the sessions in which SSH logins run. *systemd.Host implements it.
type Logind interface {
	ListSessions(uid int) ([]systemd.Session, error)
	FindSessionLogin(ctx context.Context, s systemd.Session) (l systemd.Login, ok bool, err error)
	StopSessions(ctx context.Context, ids []string) error
	KillSessions(ctx context.Context, ids []string) error
}

const (
	maxLeftovers = 256
	maxProcesses = 64 // that are listed for one session

	clockTick = 10 * time.Millisecond // of proc(5)

	listPause  = 50 * time.Millisecond // between two lists of all processes
	hangupWait = 2 * time.Second       // for the programs of a connection that was just ended
	stopWait   = 2 * time.Second       // between SIGTERM and SIGKILL
	killWait   = 5 * time.Second
)

// sessionID identifies a session during one boot.
type sessionID struct {
	id    string
	began time.Duration
}

// hangups are the logins that were ended last. Their programs get some time to exit.
type hangups struct {
	until    time.Time
	sessions []string
	from     []netip.AddrPort
}

func (h *hangups) add(session string, from netip.AddrPort) {
	if time.Now().After(h.until) {
		*h = hangups{}
	}
	h.until = time.Now().Add(hangupWait)
	h.sessions = append(h.sessions, session)
	h.from = append(h.from, from)
}

func (h *hangups) includes(one systemd.Session) bool {
	return slices.Contains(h.sessions, one.ID) || (one.Unscoped && slices.Contains(h.from, one.From))
}

// leftovers are what sessions have left running, and why the list may be incomplete.
type leftovers struct {
	list      []rpc.Leftover
	problems  []string
	unchecked []unchecked.Check
}

// listLeftovers returns the sessions that have processes but no connection: once for each of their keys,
// and with an empty key if they may have an unknown one. With open it also returns the others.
func (s *Sessions) listLeftovers(ctx context.Context, v survey, open bool) (out leftovers) {
	if s.cfg.NoSystemd {
		out.unchecked = []unchecked.Check{{Kind: unchecked.Processes, Reason: "systemd does not run", Lasting: unchecked.NoSystemd}}
	}
	if s.cfg.Logind == nil {
		return out
	}

	sessions, err := s.awaitNoSessions(ctx, v.sshd.UID, time.Until(v.hangups.until), v.hangups.includes)
	if errors.Is(err, systemd.ErrHidden) {
		out.unchecked = []unchecked.Check{{Kind: unchecked.Processes, Reason: safetext.Line(err.Error())}}
		err = nil
	}
	if err == nil {
		s.forgetEndedSessions(v, sessions)
		out.list, err = s.identifySessions(ctx, v, slices.DeleteFunc(sessions, func(one systemd.Session) bool { return !open && v.isOpen(one) }))
	}
	if err != nil {
		out.problems = append(out.problems, "cannot list what SSH sessions left running: "+safetext.Line(err.Error()))
	}

	if n := len(out.list); n > maxLeftovers {
		out.list = out.list[:maxLeftovers]
		out.problems = append(out.problems, fmt.Sprintf("only %d of %d sessions with processes are listed", maxLeftovers, n))
	}
	return out
}

// isOpen reports whether a session may still have its connection.
func (v survey) isOpen(one systemd.Session) bool {
	return slices.ContainsFunc(one.Processes, v.mayServeOpenLogin) || (one.From.IsValid() && slices.ContainsFunc(v.logins, func(l *login) bool {
		return l.conn.Remote == one.From && l.findStartTime() <= one.Began+systemd.MeasureSuspension()
	}))
}

// mayServeOpenLogin reports whether a process serves one of the survey's logins, or a later one.
// sshd's processes outlive their connection for a moment.
func (v survey) mayServeOpenLogin(p processes.Process) bool {
	return p.ServesConnection() && (p.Began >= v.taken || slices.ContainsFunc(v.logins, func(l *login) bool { return l.isServedBy(p.PID) }))
}

// awaitNoSessions waits until no session is selected, or the time is over. It returns all sessions.
func (s *Sessions) awaitNoSessions(ctx context.Context, uid int, wait time.Duration, selected func(systemd.Session) bool) ([]systemd.Session, error) {
	limit, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		list, err := s.listSessions(ctx, uid)
		if !slices.ContainsFunc(list, selected) || wake.Pause(limit, listPause, nil) != nil {
			return list, err
		}
	}
}

func (s *Sessions) listSessions(ctx context.Context, uid int) ([]systemd.Session, error) {
	if host, ok := s.cfg.Logind.(*systemd.Host); ok {
		return host.ListSessionsWith(proctable.FindLook(ctx), uid)
	}
	return s.cfg.Logind.ListSessions(uid)
}

// forgetEndedSessions drops the logins from the record whose connection and session have ended.
func (s *Sessions) forgetEndedSessions(v survey, sessions []systemd.Session) {
	isOpen := map[string]bool{}
	for _, l := range v.logins {
		isOpen[l.name()] = true
	}
	s.record.dropLogins(func(name string, k knownLogin) bool {
		return !isOpen[name] && k.mayHaveProcesses() && k.Latest < v.started && !slices.ContainsFunc(sessions, k.hasOpened)
	})
}

// identifySessions describes sessions by the record, or else by the journal.
func (s *Sessions) identifySessions(ctx context.Context, v survey, sessions []systemd.Session) (list []rpc.Leftover, err error) {
	s.identifying.Lock()
	defer s.identifying.Unlock()
	defer s.record.save()

	unlogged := map[sessionID]bool{}
	for _, one := range sessions {
		left := describeLeftover(one)
		id := sessionID{one.ID, one.Began}
		if len(left.Processes) == 0 {
			continue
		}

		opener, known := s.record.findOpener(one)
		if !known && !s.unlogged[id] && err == nil { // each answer costs two runs of journalctl
			opener, known, err = s.lookUpOpener(ctx, v.sshd, one)
		}
		unlogged[id] = !known && (err == nil || s.unlogged[id]) && systemd.ReadMonotonic()-one.Began > loginWindow // until then the entry may come
		if !known && one.OfOtherUsers && one.From.IsValid() {                                                      // nothing points to a login of the account
			continue
		}

		// A later session is that of a login which the survey has not seen, and which may be open.
		if (!known || opener.Partial) && one.Began <= v.started {
			list = append(list, left)
		}
		for _, left.Key = range opener.Keys {
			list = append(list, left)
		}
	}

	s.unlogged = unlogged
	return list, err
}

// lookUpOpener asks the journal for the login of a session, and records it.
func (s *Sessions) lookUpOpener(ctx context.Context, d SSHD, one systemd.Session) (k knownLogin, ok bool, err error) {
	e, ok, err := s.cfg.Logind.FindSessionLogin(ctx, one)
	if !ok || err != nil {
		return k, false, err
	}
	k = knownLogin{Method: e.Method, Session: one.ID, From: e.From, Earliest: one.Began - startSlack, Latest: one.Began + systemd.ScopeDelay}
	k.Partial = d.SeveralMethods || (e.Method == "publickey" && e.Key == "")
	if e.Key != "" {
		k.Keys = []string{e.Key}
	}
	if one.OfOtherUsers && !d.isNamed(e.Account) {
		k.Keys, k.Partial = nil, false
	}
	s.record.setLogin(fmt.Sprintf("session %s of %d", one.ID, one.Began.Milliseconds()), k)
	return k, true, nil
}

func describeLeftover(one systemd.Session) rpc.Leftover {
	since := time.Now().Add(one.Began - systemd.ReadMonotonic())
	if one.Began == 0 && len(one.Processes) > 0 {
		since = convertToWallTime(one.Processes[0].Began)
	}
	left := rpc.Leftover{Session: one.ID, Since: since.UTC().Truncate(time.Second), HasGaneti: one.HasGaneti, HasPanes: one.HasPanes, Unscoped: one.Unscoped}
	for _, p := range one.Processes {
		if !p.ServesConnection() && len(left.Processes) < maxProcesses {
			left.Processes = append(left.Processes, rpc.LeftoverProcess{PID: p.PID, Name: safetext.Line(p.ProgramName()), Start: uint64(p.Began / clockTick)})
		}
	}
	return left
}

// KillLeftovers ends all processes that the sessions of these keys left running, except
// Ganeti's and unscoped ones. The caller checks that the keys are revoked. A dry run also lists the
// processes of open connections, since it may come before the revocation that ends them.
func (s *Sessions) KillLeftovers(ctx context.Context, req rpc.KillLeftoversRequest) rpc.KillLeftoversReply {
	ctx = proctable.WithLook(ctx, proctable.BeginFull())
	out := rpc.KillLeftoversReply{Ended: []rpc.Leftover{}}
	v, err := s.surveyOpen(ctx)
	if err != nil {
		out.Problems = []string{"cannot list SSH connections: " + safetext.Line(err.Error())}
		return out
	}
	left := s.listLeftovers(ctx, v, req.DryRun)
	list, problems := left.list, left.problems
	list = slices.DeleteFunc(list, func(l rpc.Leftover) bool { return l.Unscoped || l.Key == "" || !slices.Contains(req.Keys, l.Key) })
	list = slices.CompactFunc(list, func(a, b rpc.Leftover) bool { return a.Session == b.Session })
	if !req.DryRun && len(list) > 0 {
		if list, err = s.stopLeftovers(ctx, v.sshd.UID, list); err != nil {
			problems = append(problems, safetext.Line(err.Error()))
		}
	}
	out.Ended = append(out.Ended, list...)
	out.Problems = problems
	return out
}

// stopLeftovers ends the processes of sessions, and returns those that have none left.
func (s *Sessions) stopLeftovers(ctx context.Context, uid int, list []rpc.Leftover) (ended []rpc.Leftover, err error) {
	var ids []string
	for _, l := range list {
		ids = append(ids, l.Session)
	}
	ids, stopErr := s.signalSessions(ctx, uid, ids, s.cfg.Logind.StopSessions, stopWait)
	if len(ids) > 0 {
		ids, err = s.signalSessions(ctx, uid, ids, s.cfg.Logind.KillSessions, killWait)
	}
	for _, l := range list {
		gone := !slices.Contains(ids, l.Session)
		s.auditKill(ctx, l, gone)
		if gone {
			ended = append(ended, l)
		}
	}
	if len(ids) == 0 {
		return ended, nil
	}
	return ended, errors.Join(fmt.Errorf("processes still run in the sessions %s", strings.Join(ids, ", ")), stopErr, err)
}

// signalSessions sends a signal, and returns the sessions that still have processes after the wait.
func (s *Sessions) signalSessions(
	ctx context.Context, uid int, ids []string, send func(context.Context, []string) error, wait time.Duration,
) (left []string, err error) {
	sendErr := send(ctx, ids) // it also fails if one of the sessions has ended by itself
	sessions, err := s.awaitNoSessions(ctx, uid, wait, func(one systemd.Session) bool { return slices.Contains(ids, one.ID) })
	if err != nil && !errors.Is(err, systemd.ErrHidden) {
		return ids, err
	}
	for _, one := range sessions {
		if slices.Contains(ids, one.ID) {
			left = append(left, one.ID)
		}
	}
	return left, sendErr
}

func (s *Sessions) auditKill(ctx context.Context, l rpc.Leftover, gone bool) {
	var names []string
	for _, p := range l.Processes {
		names = append(names, fmt.Sprintf("%s[%d]", p.Name, p.PID))
	}
	e := audit.Event{
		Act:    audit.ProcessesEnded,
		Caller: audit.CallerOf(ctx),
		Target: "session " + l.Session,
		Before: audit.Values{"key": l.Key, "processes": strings.Join(names, ",")},
	}
	e.Person = s.findOwner(l.Key).Person
	if !gone {
		e.Outcome = audit.Failed
	}
	s.cfg.Audit.Write(e)
}
