package logins

import (
	"context"
	"os/user"
	"slices"
	"strconv"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// ListOtherAccounts returns the keys used by authenticated SSH connections to accounts other than the
// managed one. An item with an empty Key represents a connection whose key is unknown. If Account is
// empty too, the check failed, and any account may have such connections.
func (s *Sessions) ListOtherAccounts(ctx context.Context) (list []rpc.AccountKey) {
	d, errSSHD := s.cfg.SSHD(ctx)
	listed := time.Now()
	all, errList := s.listProcesses(system.ForLogin)
	if errSSHD != nil || errList != nil {
		return []rpc.AccountKey{{}} // the error itself is reported by Report
	}

	// Record that sshd has required only one method up to this time. If a second factor is configured
	// later, it does not apply to the connections that are already open.
	if !d.SeveralMethods {
		s.oneMethodUntil.Store(int64(system.SinceBoot()))
	}

	limit, cancel := slack.WithTimeout(ctx, decisionWait)
	defer cancel()

	for uid, logins := range s.findLoginsOfOthers(d, all) {
		for _, l := range logins {
			l.severalMethods = d.SeveralMethods && l.findStartTime() > time.Duration(s.oneMethodUntil.Load())
			l.journaled = s.cfg.Journal != nil && !d.Quiet
			s.awaitEntry(limit, l)
		}

		// Auth files exist only if the administrator has set ExposeAuthInfo for this account. Read them
		// even if the journal has the login: the account may need a second factor even where root needs
		// none, and the journal shows only the last method.
		s.readAuthInfo(logins, all, uid)
		s.findPossibleFiles(logins, uid, listed)

		for _, l := range logins {
			l.severalMethods = l.severalMethods || l.mayHaveUnloggedKey()
			list = append(list, s.listAccountKeys(l)...)
		}
	}

	slices.SortStableFunc(list, func(a, b rpc.AccountKey) int { return a.PID - b.PID })
	return list
}

// findLoginsOfOthers returns the authenticated logins to accounts other than the managed one, keyed by
// user ID. It avoids listing sockets, because that is expensive on a busy machine.
func (s *Sessions) findLoginsOfOthers(d SSHD, all []system.Process) map[int][]*login {
	found := map[int][]*login{}
	for _, p := range all {
		if !p.ServesChannels() || d.isNamed(p.TitledAccount()) || d.servesAccount(p, s.proc) || isSubsystem(p, all) {
			continue
		}

		l := &login{serves: []system.Process{p}}
		if monitor := s.proc.Describe(system.ProcessID{PID: p.Parent}); monitor.ServesConnection() {
			l.serves = []system.Process{monitor, p}
		}

		// Any user can imitate sshd's process title. So accept the login in only two cases. Either its
		// topmost process belongs to root or to noded's user, or the account in the title is the
		// account that runs the process p.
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

// awaitEntry sets l.logged to the login's journal entry, or to nil. While the login is so new that its
// entry may still arrive, awaitEntry polls for it, at most until ctx is done.
func (s *Sessions) awaitEntry(ctx context.Context, l *login) {
	s.awaitBacklog(ctx)
	for {
		l.logged = s.logged.findEntry(l)
		isNew := system.SinceBoot()-l.findEarliestFileTime() < slack.Add(personGrace.age)
		mayCome := l.logged == nil && l.journaled && isNew && s.isOpenHere(l)
		if !mayCome || task.Pause(ctx, pollInterval, nil) != nil {
			return
		}
	}
}

// mayHaveUnloggedKey reports whether l has a journal entry, and an auth file that may belong to l
// contains a key that the entry does not show.
func (l *login) mayHaveUnloggedKey() bool {
	isUnlogged := func(key string) bool { return key != l.logged.Key }
	return l.logged != nil && slices.ContainsFunc(l.auth.deriveIdentity().keys, isUnlogged)
}

// isFullyLogged reports whether the journal entry alone identifies l: the login needed only one method,
// and the entry shows either the key or a method without a key.
func (l *login) isFullyLogged() bool {
	return l.logged != nil && !l.severalMethods && (l.logged.Key != "" || l.logged.Method != "publickey")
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

// isOpenHere reports whether l, a login to another account, is still connected. If several nodes share
// the machine, it returns false for a connection that is known to go to another node.
func (s *Sessions) isOpenHere(l *login) bool {
	server := l.serves[len(l.serves)-1]
	if len(s.cfg.Local) == 0 {
		return s.proc.Title(server.PID) != ""
	}

	links := s.proc.Sockets(server.PID)
	open, err := s.listSockets(l.serves, map[int][]string{server.PID: links})
	return err != nil || slices.ContainsFunc(selectIncoming(links, open), s.isForThisNode)
}
