package logins

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/internal/report/fault"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// Logind lists and stops the systemd-logind sessions in which SSH logins run. *system.Systemd implements
// it.
type Logind interface {
	ListSessions(uid int) ([]system.Session, error)
	FindSessionLogin(ctx context.Context, s system.Session) (l system.Login, ok bool, err error)
	StopSessions(ctx context.Context, ids []string) error
	KillSessions(ctx context.Context, ids []string) error
}

const (
	maxLeftovers = 256
	maxProcesses = 64 // maximum number of processes listed for one session

	clockTick = 10 * time.Millisecond // unit of the process start times in proc(5)

	listPause  = 50 * time.Millisecond // polling interval while waiting for sessions to exit
	hangupWait = 2 * time.Second       // time for a killed connection's programs to exit after SIGHUP
	stopWait   = 2 * time.Second       // delay between SIGTERM and SIGKILL
	killWait   = 5 * time.Second
)

// sessionID identifies a session during one boot.
type sessionID struct {
	id    string
	began time.Duration
}

// hangups identifies the logins that noded has just ended. Their programs get some time to exit before
// they are reported as left running.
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

func (h *hangups) includes(one system.Session) bool {
	return slices.Contains(h.sessions, one.ID) || (one.Unscoped && slices.Contains(h.from, one.From))
}

// leftovers lists the processes that SSH sessions have left running, with the reasons why the list may
// be incomplete.
type leftovers struct {
	list      []rpc.Leftover
	problems  []string
	unchecked []fault.Unchecked
}

// listLeftovers returns the SSH sessions that still have processes although their connection has
// closed. A session is listed once for each of its keys, and once with an empty key if it may have used
// an unknown key. If the argument open is true, sessions that are still connected are included.
func (s *Sessions) listLeftovers(ctx context.Context, v snapshot, open bool) (out leftovers) {
	if s.cfg.NoSystemd {
		out.unchecked = []fault.Unchecked{{Kind: fault.UncheckedProcesses, Reason: "systemd does not run", Lasting: fault.SiteNoSystemd}}
	}
	if s.cfg.Logind == nil {
		return out
	}

	sessions, err := s.awaitNoSessions(ctx, v.sshd.UID, time.Until(v.hangups.until), v.hangups.includes)
	if errors.Is(err, system.ErrHidden) {
		out.unchecked = []fault.Unchecked{{Kind: fault.UncheckedProcesses, Reason: safetext.Line(err.Error())}}
		err = nil
	}
	if err == nil {
		s.forgetEndedSessions(v, sessions)
		out.list, err = s.identifySessions(ctx, v, slices.DeleteFunc(sessions, func(one system.Session) bool { return !open && v.isOpen(one) }))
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
func (v snapshot) isOpen(one system.Session) bool {
	return slices.ContainsFunc(one.Processes, v.mayServeOpenLogin) || (one.From.IsValid() && slices.ContainsFunc(v.logins, func(l *login) bool {
		return l.conn.Remote == one.From && l.findStartTime() <= one.Began+system.MeasureSuspension()
	}))
}

// mayServeOpenLogin reports whether p is an sshd process that serves one of v.logins, or serves a
// connection newer than the snapshot v. Being an sshd process is not enough, because such a process
// briefly outlives its connection.
func (v snapshot) mayServeOpenLogin(p system.Process) bool {
	return p.ServesConnection() && (p.Began >= v.taken || slices.ContainsFunc(v.logins, func(l *login) bool { return l.isServedBy(p.PID) }))
}

// awaitNoSessions polls the sessions of uid until the given predicate matches none of them, or until
// the given duration has elapsed. It returns the last list, including the sessions that do not match.
func (s *Sessions) awaitNoSessions(ctx context.Context, uid int, wait time.Duration, selected func(system.Session) bool) ([]system.Session, error) {
	limit, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		list, err := s.listSessions(ctx, uid)
		if !slices.ContainsFunc(list, selected) || task.Pause(limit, listPause, nil) != nil {
			return list, err
		}
	}
}

func (s *Sessions) listSessions(ctx context.Context, uid int) ([]system.Session, error) {
	if host, ok := s.cfg.Logind.(*system.Systemd); ok {
		return host.ListSessionsWith(system.FindLook(ctx), uid)
	}
	return s.cfg.Logind.ListSessions(uid)
}

// forgetEndedSessions drops the logins from the record whose connection and session have ended.
func (s *Sessions) forgetEndedSessions(v snapshot, sessions []system.Session) {
	isOpen := map[string]bool{}
	for _, l := range v.logins {
		isOpen[l.name()] = true
	}
	s.record.dropLogins(func(name string, k knownLogin) bool {
		return !isOpen[name] && k.mayHaveProcesses() && k.Latest < v.started && !slices.ContainsFunc(sessions, k.hasOpened)
	})
}

// identifySessions converts sessions into report items, each with a key that opened the session, or
// with no key if that is unknown. It takes the keys from the stored record of logins, or else from the
// journal.
func (s *Sessions) identifySessions(ctx context.Context, v snapshot, sessions []system.Session) (list []rpc.Leftover, err error) {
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
		// Do not repeat a lookup that found nothing, because each one runs journalctl twice.
		if !known && !s.unlogged[id] && err == nil {
			opener, known, err = s.lookUpOpener(ctx, v.sshd, one)
		}

		// Cache the fact that no login was found only if the session is older than loginWindow. The
		// journal entry for a younger session may still arrive.
		unlogged[id] = !known && (err == nil || s.unlogged[id]) && system.ReadMonotonic()-one.Began > loginWindow
		if !known && one.OfOtherUsers && one.From.IsValid() {
			// The processes belong to other users, and nothing links them to a login to the managed
			// account.
			continue
		}

		// Report an unknown key only for a session that began before the snapshot v. A later session
		// belongs to a login that v does not contain, and that may still be connected.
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

// lookUpOpener searches the journal for the login that opened the given session, and adds that login to
// s.record. ok is false if none is found.
func (s *Sessions) lookUpOpener(ctx context.Context, d SSHD, one system.Session) (k knownLogin, ok bool, err error) {
	e, ok, err := s.cfg.Logind.FindSessionLogin(ctx, one)
	if !ok || err != nil {
		return k, false, err
	}

	k = knownLogin{Method: e.Method, Session: one.ID, From: e.From, Earliest: one.Began - startSlack, Latest: one.Began + system.ScopeDelay}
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

func describeLeftover(one system.Session) rpc.Leftover {
	since := time.Now().Add(one.Began - system.ReadMonotonic())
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

// KillLeftovers terminates the processes that closed SSH sessions have left running, if the session was
// opened with one of req.Keys. It skips Ganeti's processes and those outside a session's systemd scope.
// The caller must check that the keys are revoked. A dry run also lists the processes of open
// connections, because the revocation that closes these connections may come after the dry run.
func (s *Sessions) KillLeftovers(ctx context.Context, req rpc.KillLeftoversRequest) rpc.KillLeftoversReply {
	ctx = system.WithLook(ctx, system.BeginFull())
	out := rpc.KillLeftoversReply{Ended: []rpc.Leftover{}}

	v, err := s.scanOpen(ctx)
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

// stopLeftovers terminates the processes of the sessions in list, first with SIGTERM and then with
// SIGKILL. It returns the sessions that have no processes left.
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

// signalSessions calls send to signal the sessions ids, and waits up to wait for them to exit. It
// returns the IDs of those that still have processes.
func (s *Sessions) signalSessions(
	ctx context.Context, uid int, ids []string, send func(context.Context, []string) error, wait time.Duration,
) (left []string, err error) {
	// Continue after an error, because send also fails if one of the sessions has already exited.
	sendErr := send(ctx, ids)
	sessions, err := s.awaitNoSessions(ctx, uid, wait, func(one system.Session) bool { return slices.Contains(ids, one.ID) })
	if err != nil && !errors.Is(err, system.ErrHidden) {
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
