package sshd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"rolekey/sshkeys"
)

// maxAccounts limits the accounts with a shell about which sshd is asked for one file.
const maxAccounts = 8

// FindOtherAccount returns another account that the keys in a file open, or "": sshd reads the file
// for that account and lets it log in, and the account may read the file. setting says where sshd's
// configuration names the file, if that is known.
func (s *Server) FindOtherAccount(ctx context.Context, set *Settings, path string) (name, setting string, err error) {
	for _, a := range sampleAccounts(set.Account, func(a sshkeys.Account) bool { return mayRead(a, path) }) {
		for _, q := range s.Questions() {
			q.Login.User = a.Name
			c, err := s.askAboutAccount(ctx, q.Login, groupsOf(a))
			if err != nil {
				return "", "", fmt.Errorf("ask sshd for which accounts it reads %s: %w", path, err)
			}
			who := s.describeVisitor(a)
			who.From, who.Host = q.Login.From, q.Login.Host
			if c.ReadsFile(a, set.version, path) && len(c.JudgePerson(a, who)) == 0 {
				return a.Name, c.At("AuthorizedKeysFile"), nil
			}
		}
	}
	return "", "", nil
}

// askAboutAccount keeps its answers with those for people, and does not hold up a map while sshd runs.
func (s *Server) askAboutAccount(ctx context.Context, l sshkeys.Login, groups []string) (sshkeys.Config, error) {
	s.askingAboutAccounts.Lock()
	defer s.askingAboutAccounts.Unlock()
	s.mu.Lock()
	kind, answers := s.found.conf.ClassifyAccount(l.User, groups)+":"+s.found.conf.Alike(l), s.askedForPeople
	c, ok := answers[kind]
	s.mu.Unlock()
	if ok {
		return c, nil
	}
	program := s.Program(ctx)
	c, err := program.Ask(ctx, l)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		answers[kind] = c
	}
	return c, err
}

// sampleAccounts returns some of the local accounts that fit, except root and own. The last is one
// without a shell, which can still forward ports, and stands for the accounts of a directory service.
func sampleAccounts(own sshkeys.Account, fits func(sshkeys.Account) bool) []sshkeys.Account {
	text, _ := os.ReadFile("/etc/passwd") // then no account is known
	var shells, others []sshkeys.Account
	for l := range strings.Lines(string(text)) {
		field := strings.Split(strings.TrimSpace(l), ":")
		if len(field) != 7 {
			continue
		}
		uid, errUID := strconv.Atoi(field[2])
		gid, errGID := strconv.Atoi(field[3])
		a := sshkeys.Account{Name: field[0], UID: uid, GID: gid, Home: field[5]}
		switch {
		case errUID != nil || errGID != nil || uid == 0 || uid == own.UID || !fits(a):
		case !slices.Contains([]string{"nologin", "false", "sync", "halt", "shutdown"}, filepath.Base(field[6])):
			shells = append(shells, a)
		case len(others) == 0 || a.Name == "nobody":
			others = []sshkeys.Account{a}
		}
	}
	return append(shells[:min(len(shells), maxAccounts)], others...)
}

// mayRead reports whether the modes let an account read a file. sshd opens key files with the rights
// of the account that logs in.
func mayRead(a sshkeys.Account, path string) bool {
	const read, search = 4, 1
	if !hasRight(a, path, read) { // first, because most accounts have no key file
		return false
	}
	path, err := filepath.EvalSymlinks(path)
	ok := err == nil
	for ok && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		ok = hasRight(a, path, search)
	}
	return ok
}

func hasRight(a sshkeys.Account, path string, right uint32) bool {
	var st syscall.Stat_t
	switch {
	case syscall.Stat(path, &st) != nil:
		return false
	case int(st.Uid) == a.UID:
		return st.Mode>>6&right != 0
	case st.Mode>>3&right != st.Mode&right && (int(st.Gid) == a.GID || slices.Contains(listGroupIDs(a), strconv.Itoa(int(st.Gid)))):
		return st.Mode>>3&right != 0
	}
	return st.Mode&right != 0
}
