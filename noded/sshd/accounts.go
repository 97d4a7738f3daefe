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

// maxAccounts is the maximum number of accounts with a login shell that FindOtherAccount checks for one
// key file.
const maxAccounts = 8

// FindOtherAccount checks whether the key file at path also gives access to an account that Rolekey
// does not manage. Such an account meets three conditions: sshd uses the file for the account, sshd
// lets the account log in, and the account may read the file.
//
// Only a sample of the local accounts is checked. The first result is the name of such an account, or
// "" if none is found. The second is the location of AuthorizedKeysFile in sshd's configuration, if
// known.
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

// askAboutAccount returns sshd's configuration for a login to an arbitrary account with the given
// groups, and caches it in s.askedForPeople. It releases s.mu during the query, so that a slow sshd
// does not delay applying a map.
func (s *Server) askAboutAccount(ctx context.Context, l sshkeys.Login, groups []string) (sshkeys.Config, error) {
	s.askingAboutAccounts.Lock()
	defer s.askingAboutAccounts.Unlock()

	s.mu.Lock()
	kind := s.found.conf.ClassifyAccount(l.User, groups) + ":" + s.found.conf.Alike(l)
	answers := s.askedForPeople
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

// sampleAccounts returns a sample of the local accounts that pass the given filter. It leaves out root
// and the account in the parameter own.
//
// The sample has up to maxAccounts accounts with a login shell, followed by one without. The account
// without a shell is included because it can still forward ports. It also stands in for the accounts of
// a directory service, which /etc/passwd does not list.
func sampleAccounts(own sshkeys.Account, fits func(sshkeys.Account) bool) []sshkeys.Account {
	var shells, others []sshkeys.Account
	for _, a := range listLocalAccounts() {
		switch {
		case a.UID == 0 || a.UID == own.UID || !fits(a.Account):
		case !slices.Contains([]string{"nologin", "false", "sync", "halt", "shutdown"}, filepath.Base(a.shell)):
			shells = append(shells, a.Account)
		case len(others) == 0 || a.Name == "nobody":
			others = []sshkeys.Account{a.Account}
		}
	}
	return append(shells[:min(len(shells), maxAccounts)], others...)
}

// localAccount is a line of /etc/passwd.
type localAccount struct {
	sshkeys.Account
	shell string
}

func listLocalAccounts() (list []localAccount) {
	text, _ := os.ReadFile("/etc/passwd") // on error, the list is empty
	for l := range strings.Lines(string(text)) {
		field := strings.Split(strings.TrimSpace(l), ":")
		if len(field) != 7 {
			continue
		}

		uid, errUID := strconv.Atoi(field[2])
		gid, errGID := strconv.Atoi(field[3])
		if errUID == nil && errGID == nil {
			list = append(list, localAccount{sshkeys.Account{Name: field[0], UID: uid, GID: gid, Home: field[5]}, field[6]})
		}
	}
	return list
}

// mayRead reports whether the permission bits of path and its parent directories let account a read the
// file. This matters because sshd opens key files with the rights of the account that logs in.
func mayRead(a sshkeys.Account, path string) bool {
	path, err := filepath.EvalSymlinks(path)
	return err == nil && len(listDenying(a, path)) == 0
}

// ListUnreadable returns the paths whose permissions keep f.Account from reading the key file f: the
// file itself, or directories above it. It returns nil for a missing file, and leaves out paths that
// have an access control list.
func ListUnreadable(f sshkeys.File) []string {
	path, err := filepath.EvalSymlinks(f.Path)
	if err != nil || f.Account.UID == 0 {
		return nil
	}
	return slices.DeleteFunc(listDenying(f.Account, path), func(path string) bool {
		size, err := syscall.Getxattr(path, "system.posix_acl_access", nil)
		return err == nil && size > 0
	})
}

func listDenying(a sshkeys.Account, path string) (list []string) {
	const read, search = 4, 1
	for right := uint32(read); path != filepath.Dir(path); path, right = filepath.Dir(path), search {
		if !hasRight(a, path, right) {
			list = append(list, path)
		}
	}
	return list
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
