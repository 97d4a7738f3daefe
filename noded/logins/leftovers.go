package logins

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/internal/audit"
	"rolekey/internal/safetext"
	"rolekey/internal/wake"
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

	hangupWait = 500 * time.Millisecond // for the programs of a connection that was just ended
	stopWait   = 2 * time.Second        // between SIGTERM and SIGKILL
	killWait   = 5 * time.Second
)

// sessionID identifies a session of logind during one boot.
type sessionID struct {
	id    string
	began time.Duration
}

// listLeftovers returns the exactly identified sessions that have processes but no connection.
// With open it also returns those that still have one.
func (s *Sessions) listLeftovers(ctx context.Context, v survey, open bool) (list []rpc.Leftover, problems []string) {
	if s.cfg.Logind == nil {
		return nil, nil
	}
	sessions, err := s.awaitNoSessions(ctx, v.sshd.UID, time.Until(v.lastEnd.Add(hangupWait)), func(one systemd.Session) bool {
		return !slices.ContainsFunc(one.Processes, v.mayServeOpenLogin)
	})
	if open && err == nil {
		sessions, err = s.cfg.Logind.ListSessions(v.sshd.UID)
	}
	if err == nil {
		list, err = s.identifySessions(ctx, sessions)
	}
	if err != nil {
		problems = append(problems, "cannot list what SSH sessions left running: "+safetext.Line(err.Error()))
	}
	if len(list) > maxLeftovers {
		problems = append(problems, fmt.Sprintf("only %d of %d sessions with processes are listed", maxLeftovers, len(list)))
	}
	return list[:min(len(list), maxLeftovers)], problems
}

// mayServeOpenLogin reports whether a process serves one of the survey's logins, or a later one.
// sshd's processes outlive their connection for a moment.
func (v survey) mayServeOpenLogin(p processes.Process) bool {
	return p.ServesConnection() && (p.Began >= v.taken || slices.ContainsFunc(v.logins, func(l *login) bool { return l.isServedBy(p.PID) }))
}

// awaitNoSessions waits until no session is selected, or the time is over. It returns the selected ones.
func (s *Sessions) awaitNoSessions(ctx context.Context, uid int, wait time.Duration, selected func(systemd.Session) bool) ([]systemd.Session, error) {
	limit, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		list, err := s.cfg.Logind.ListSessions(uid)
		list = slices.DeleteFunc(list, func(one systemd.Session) bool { return !selected(one) })
		if err != nil || len(list) == 0 || wake.Pause(limit, lookPause, nil) != nil {
			return list, err
		}
	}
}

// identifySessions describes the sessions whose key the journal has. It remembers the answers,
// because each one costs two runs of journalctl.
func (s *Sessions) identifySessions(ctx context.Context, sessions []systemd.Session) (list []rpc.Leftover, err error) {
	s.identifying.Lock()
	defer s.identifying.Unlock()
	openers := map[sessionID]systemd.Login{}
	for _, one := range sessions {
		id := sessionID{one.ID, one.Began}
		opener, known := s.openers[id]
		if !known {
			if opener, known, err = s.cfg.Logind.FindSessionLogin(ctx, one); err != nil {
				maps.Copy(s.openers, openers)
				return list, err
			}
		}
		if known || systemd.ReadMonotonic()-one.Began > loginWindow { // until then the entry may come
			openers[id] = opener
		}
		if left := describeLeftover(one, opener); opener.Key != "" && len(left.Processes) > 0 {
			list = append(list, left)
		}
	}
	s.openers = openers
	return list, nil
}

func describeLeftover(one systemd.Session, opener systemd.Login) rpc.Leftover {
	left := rpc.Leftover{Session: one.ID, Key: opener.Key, Since: opener.Time.UTC(), HasGaneti: one.HasGaneti}
	for _, p := range one.Processes {
		if !p.ServesConnection() && len(left.Processes) < maxProcesses {
			left.Processes = append(left.Processes, rpc.LeftoverProcess{PID: p.PID, Name: safetext.Line(p.ProgramName())})
		}
	}
	return left
}

// KillLeftovers ends all processes that the sessions of these keys left running, except
// Ganeti's. The caller checks that the keys are revoked. A dry run also lists the processes of
// open connections, since it may come before the revocation that ends them.
func (s *Sessions) KillLeftovers(ctx context.Context, req rpc.KillLeftoversRequest) rpc.KillLeftoversReply {
	out := rpc.KillLeftoversReply{Ended: []rpc.Leftover{}}
	v, err := s.surveyOpen(ctx)
	if err != nil {
		out.Problems = []string{"cannot list SSH connections: " + safetext.Line(err.Error())}
		return out
	}
	list, problems := s.listLeftovers(ctx, v, req.DryRun)
	list = slices.DeleteFunc(list, func(l rpc.Leftover) bool { return !slices.Contains(req.Keys, l.Key) })
	if !req.DryRun && len(list) > 0 {
		if list, err = s.stopLeftovers(ctx, v.sshd.UID, list); err != nil {
			problems = append(problems, safetext.Line(err.Error()))
		}
	}
	out.Ended, out.Problems = append(out.Ended, list...), problems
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
		if s.auditKill(ctx, l, gone); gone {
			ended = append(ended, l)
		}
	}
	if len(ids) == 0 {
		return ended, nil
	}
	return ended, errors.Join(fmt.Errorf("processes still run in the sessions %s", strings.Join(ids, ", ")), stopErr, err)
}

// signalSessions sends a signal, and returns the sessions that still have processes after the wait.
func (s *Sessions) signalSessions(ctx context.Context, uid int, ids []string, send func(context.Context, []string) error, wait time.Duration) (left []string, err error) {
	sendErr := send(ctx, ids) // it also fails if one of the sessions has ended by itself
	sessions, err := s.awaitNoSessions(ctx, uid, wait, func(one systemd.Session) bool { return slices.Contains(ids, one.ID) })
	if err != nil {
		return ids, err
	}
	for _, one := range sessions {
		left = append(left, one.ID)
	}
	return left, sendErr
}

func (s *Sessions) auditKill(ctx context.Context, l rpc.Leftover, gone bool) {
	var names []string
	for _, p := range l.Processes {
		names = append(names, fmt.Sprintf("%s[%d]", p.Name, p.PID))
	}
	e := audit.Event{
		Act: audit.ProcessesEnded, Caller: audit.CallerOf(ctx), Target: "session " + l.Session,
		Before: audit.Values{"key": l.Key, "processes": strings.Join(names, ",")},
	}
	e.Person = s.findOwner(l.Key).Person
	if !gone {
		e.Outcome = audit.Failed
	}
	s.cfg.Audit.Write(e)
}
