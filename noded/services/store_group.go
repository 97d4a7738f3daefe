package services

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// systemGroup returns the ID of the named Unix group on this machine.
func systemGroup(name string) (gid int, err error) {
	g, err := user.LookupGroup(name)
	if unknown := user.UnknownGroupError(""); errors.As(err, &unknown) {
		return 0, cluster.Errorf(cluster.CodeNotFound, "there is no group %q in /etc/group", name).
			WithHint("install the service that makes it, or run: groupadd --system %s", name)
	}
	if err != nil {
		return 0, fmt.Errorf("look up group %q: %w", name, err)
	}
	return strconv.Atoi(g.Gid)
}

// readers says who may read the files of a grant.
type readers struct {
	gid      int
	onlyRoot bool // the grant specifies no group, so gid is root's group
}

func (s *Store) findReaders(group string) (readers, error) {
	if group == "" {
		return readers{os.Getegid(), true}, nil
	}
	if err := grants.CheckGroup(group); err != nil {
		return readers{}, err
	}
	gid, err := s.cfg.Group(group)
	return readers{gid: gid}, err
}

func (r readers) chooseMode(file string) os.FileMode {
	if r.onlyRoot && file == grants.SecretFile {
		return privateMode
	}
	return fileMode
}

// restrictSecret changes the mode of the grant's secret from fileMode to privateMode. It does not
// replace the file, so no service is reloaded.
func (t tree) restrictSecret(grant string) error {
	path := filepath.Join(grant, current, grants.SecretFile)
	if info, err := t.Lstat(path); err == nil && info.Mode() == fileMode {
		return t.do("chmod "+path, func() error { return t.root.Chmod(path, privateMode) })
	}
	return nil
}
