package logins

import (
	"context"
	"os/user"
	"slices"
	"strconv"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
	"rolekey/rpc"
)

// ListOtherAccounts returns the keys of the authenticated connections to other accounts. An item
// without a key stands for a connection that may have any key. If it has no account either, there
// may be such connections to every account.
func (s *Sessions) ListOtherAccounts(ctx context.Context) (list []rpc.AccountKey) {
	d, errSSHD := s.cfg.SSHD(ctx)
	listed := time.Now()
	all, errList := s.listProcesses(proctable.ForLogin)
	if errSSHD != nil || errList != nil {
		return []rpc.AccountKey{{}} // Report names the error
	}

	// A second factor that the site adds later says nothing about the connections that are open already.
	if !d.SeveralMethods {
		s.oneMethodUntil.Store(int64(processes.SinceBoot()))
	}

	limit, cancel := slack.WithTimeout(ctx, decisionWait)
	defer cancel()

	for uid, logins := range s.findLoginsOfOthers(d, all) {
		for _, l := range logins {
			l.several = d.SeveralMethods && l.findStartTime() > time.Duration(s.oneMethodUntil.Load())
			l.journaled = s.cfg.Journal != nil && !d.Quiet
			s.awaitEntry(limit, l)
		}

		// These files exist only if the site has set ExposeAuthInfo for the account. They are read even if
		// the journal has the login, because the account may need a second factor that root does not.
		s.readAuthInfo(logins, all, uid)
		s.findPossibleFiles(logins, uid, listed)

		for _, l := range logins {
			l.several = l.several || l.mayHaveUnloggedKey()
			list = append(list, s.listAccountKeys(l)...)
		}
	}

	slices.SortStableFunc(list, func(a, b rpc.AccountKey) int { return a.PID - b.PID })
	return list
}

// findLoginsOfOthers returns the authenticated logins to other accounts, by user ID. It lists no
// sockets, which is expensive on a busy machine.
func (s *Sessions) findLoginsOfOthers(d SSHD, all []processes.Process) map[int][]*login {
	found := map[int][]*login{}
	for _, p := range all {
		if !p.ServesChannels() || d.isNamed(p.TitledAccount()) || d.servesAccount(p, s.proc) || isSubsystem(p, all) {
			continue
		}

		l := &login{serves: []processes.Process{p}}
		if monitor := s.proc.Describe(processes.ID{PID: p.Parent}); monitor.ServesConnection() {
			l.serves = []processes.Process{monitor, p}
		}

		// Any user can imitate sshd's title, so without root's process it counts only for the user's own account.
		first := l.serves[0]
		uid, runs := s.proc.User(p.PID)
		if runs && s.proc.SharesRoot(first) && (s.proc.IsTrusted(first.PID) || hasUserID(first.TitledAccount(), uid)) {
			found[uid] = append(found[uid], l)
		}
	}
	return found
}

func hasUserID(account string, uid int) bool {
	u, err := user.Lookup(account)
	return err == nil && u.Uid == strconv.Itoa(uid)
}

// awaitEntry finds the login's entry in the journal. If the login is new, it waits until ctx ends.
func (s *Sessions) awaitEntry(ctx context.Context, l *login) {
	s.awaitBacklog(ctx)
	for {
		l.logged = s.logged.findEntry(l)
		isNew := processes.SinceBoot()-l.findEarliestFileTime() < slack.Add(withPeople.age)
		mayCome := l.logged == nil && l.journaled && isNew && s.isOpenHere(l)
		if !mayCome || wake.Pause(ctx, lookPause, nil) != nil {
			return
		}
	}
}

// mayHaveUnloggedKey reports whether a file that may be the login's has a key that its entry in the
// journal lacks.
func (l *login) mayHaveUnloggedKey() bool {
	isUnlogged := func(key string) bool { return key != l.logged.Key }
	return l.logged != nil && slices.ContainsFunc(l.auth.deriveIdentity().keys, isUnlogged)
}

// isFullyLogged reports whether the journal names the only key of a login, or shows that it has none.
func (l *login) isFullyLogged() bool {
	return l.logged != nil && !l.several && (l.logged.Key != "" || l.logged.Method != "publickey")
}

// listAccountKeys returns the items of ListOtherAccounts for one login.
func (s *Sessions) listAccountKeys(l *login) (list []rpc.AccountKey) {
	item := rpc.AccountKey{Account: l.serves[0].TitledAccount(), PID: l.serves[0].PID}
	if l.logged != nil {
		item.Account = l.logged.Account
	}

	l.id = l.deriveIdentity()
	keys := l.listCertainKeys()
	if !l.isFullyLogged() && !l.isIdentified() {
		keys = append(keys, "")
	}
	if !s.isOpenHere(l) {
		return nil
	}

	for _, item.Key = range keys {
		list = append(list, item)
	}
	return list
}

// isOpenHere reports whether a login to another account still lasts, and may have come to this node.
func (s *Sessions) isOpenHere(l *login) bool {
	server := l.serves[len(l.serves)-1]
	if len(s.cfg.Local) == 0 {
		return s.proc.Title(server.PID) != ""
	}

	links := s.proc.Sockets(server.PID)
	open, err := s.listSockets(l.serves, map[int][]string{server.PID: links})
	return err != nil || slices.ContainsFunc(selectIncoming(links, open), s.isForThisNode)
}
