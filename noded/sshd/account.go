package sshd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"rolekey/internal/report/fault"
	"rolekey/sshkeys"
)

// Account returns the account whose SSH files the cluster manages. If noded.toml sets a user that
// exists, Account returns that user. Otherwise it returns the account for which keys were last written.
// On a machine with no such setting and no earlier keys, it returns the user that noded runs as,
// normally root.
func (s *Server) Account() (sshkeys.Account, error) {
	a, _, err := s.chooseAccount()
	return a, err
}

// ListAccountFaults returns a fault if noded cannot find, or does not use, the account that noded.toml
// selects. Otherwise it returns nil.
func (s *Server) ListAccountFaults() fault.List {
	if _, why, _ := s.chooseAccount(); why != "" {
		return fault.MakeList(fault.UnusedAccount, why)
	}
	return nil
}

// chooseAccount implements Account. The returned string is normally empty. If the account that
// noded.toml selects is missing or not used, the string tells the administrator the reason and the fix.
func (s *Server) chooseAccount() (a sshkeys.Account, why string, err error) {
	name := s.cfg.Overrides.User
	kept := sshkeys.Account(s.recallRecord().Account)
	u, err := lookUpUser(name)
	_, isUnknown := errors.AsType[user.UnknownUserError](err)
	if onlySSHDKnows := isUnknown && s.cfg.Paths.Root != "" && cmp.Or(kept.Name, name) == name; onlySSHDKnows {
		// In a development cluster, sshd may know an account that noded cannot look up. Use this
		// process's user and group IDs for that account.
		u, err = &user.User{Username: name, Uid: strconv.Itoa(os.Geteuid()), Gid: strconv.Itoa(os.Getegid())}, nil
	}

	switch {
	case err != nil && (kept.Name == "" || kept.Name == name):
		why = fmt.Sprintf("noded cannot find the account for the cluster's keys (%v): create it, or correct user in [ssh] of noded.toml and restart noded", err)
		if kept.Name == "" {
			return a, why, errors.New(why)
		}
	case err != nil:
		why = fmt.Sprintf("noded keeps the account %s, because it cannot find the one in noded.toml (%v): "+
			"correct user in [ssh], and restart noded", kept.Name, err)
	case name == "" && kept.Name != "" && kept.Name != u.Username:
		why = fmt.Sprintf("noded keeps the account %s, although noded.toml names none: in [ssh], "+
			"set user = %[1]q, or user = %q to return to %[2]s, and restart noded", kept.Name, u.Username)
	default:
		a, err = s.describeUser(u)
		return a, "", err
	}

	if u, err := user.Lookup(kept.Name); err == nil {
		if now, err := s.describeUser(u); err == nil {
			kept.UID, kept.GID = now.UID, now.GID
		}
	}

	return kept, why, nil
}

func (s *Server) describeUser(u *user.User) (sshkeys.Account, error) {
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

// lookUpUser returns the user with the given name or, if name is empty, the user that noded runs as.
func lookUpUser(name string) (*user.User, error) {
	u, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	if name != "" && (err != nil || u.Username != name) {
		return user.Lookup(name)
	}
	return u, err
}

// listDefaultFiles returns the key files that sshd reads by default.
func listDefaultFiles(a sshkeys.Account) []string {
	return []string{filepath.Join(a.Home, ".ssh/authorized_keys"), filepath.Join(a.Home, ".ssh/authorized_keys2")}
}

func isInHome(a sshkeys.Account, path string) bool {
	return a.Home != "" && strings.HasPrefix(path, filepath.Clean(a.Home)+"/")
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
	ids, _ := u.GroupIds() // on error, the account is treated as having no groups
	return ids
}
