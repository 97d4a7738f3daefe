package sshd

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"

	"rolekey/sshkeys"
)

// Account returns the account whose SSH files the cluster manages: root, or the daemon's
// own user if the daemon does not run as root.
func (s *Server) Account() (sshkeys.Account, error) {
	u, err := s.user()
	if err != nil {
		return sshkeys.Account{}, err
	}
	uid, err1 := strconv.Atoi(u.Uid)
	gid, err2 := strconv.Atoi(u.Gid)
	if err := errors.Join(err1, err2); err != nil {
		return sshkeys.Account{}, fmt.Errorf("look up user %s: %w", u.Username, err)
	}
	home := s.cfg.Overrides.Home
	switch {
	case home != "":
	case s.cfg.Paths.Root != "":
		home = s.cfg.Paths.RootHome()
	default:
		home = u.HomeDir
	}
	return sshkeys.Account{Name: u.Username, UID: uid, GID: gid, Home: home}, nil
}

func (s *Server) user() (*user.User, error) {
	name := s.cfg.Overrides.User
	uid := strconv.Itoa(os.Geteuid())
	u, err := user.LookupId(uid)
	if name != "" && (err != nil || u.Username != name) {
		u, err = user.Lookup(name)
	}
	var unknown user.UnknownUserError
	if errors.As(err, &unknown) {
		// Only sshd knows the name, as in development clusters.
		return &user.User{Username: name, Uid: uid, Gid: strconv.Itoa(os.Getegid())}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look up user: %w", err)
	}
	return u, nil
}

// groupsOf returns the names of an account's groups.
func groupsOf(a sshkeys.Account) (names []string) {
	for _, id := range listGroupIDs(a) {
		if g, err := user.LookupGroupId(id); err == nil {
			names = append(names, g.Name)
		}
	}
	return names
}

func listGroupIDs(a sshkeys.Account) []string {
	u, err := user.Lookup(a.Name)
	if err != nil {
		return nil
	}
	ids, _ := u.GroupIds() // then none is known
	return ids
}

// locked reports whether sshd finds the account's password locked.
func (s *Server) locked(a sshkeys.Account) bool {
	text, err := os.ReadFile(s.cfg.Paths.In("/etc/shadow"))
	if err != nil {
		return false
	}
	for l := range strings.Lines(string(text)) {
		if hash, ok := strings.CutPrefix(l, a.Name+":"); ok {
			return strings.HasPrefix(hash, "!")
		}
	}
	return false
}
