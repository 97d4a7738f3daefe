package vcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// restoredIn bounds how long a node may be without its SSH files, even if the kernel reports no change.
const restoredIn = 30 * time.Second

// TestG8FilesAreRestoredInTime: whatever others do to root's files, noded undoes it within restoredIn.
func TestG8FilesAreRestoredInTime(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		n := c.Node(4)
		keys, known, dropIn := n.AuthorizedKeys(), n.at.In("/root/.ssh/known_hosts"), n.at.SSHDropIn()
		for _, change := range []func() error{
			func() error { return os.WriteFile(keys, []byte("# mine\n"), 0o600) },
			func() error { return os.Remove(keys) },
			func() error { return errors.Join(os.Chmod(keys, 0o666), os.Chmod(filepath.Dir(keys), 0o777)) },
			func() error { return os.RemoveAll(filepath.Dir(keys)) },
			func() error { return errors.Join(os.Truncate(known, 0), os.Remove(dropIn)) },
		} {
			c.must(change())
			c.Await(restoredIn, func() error {
				return errors.Join(checkFile(keys, "ssh-ed25519"), checkFile(known, "ssh-ed25519"), checkFile(dropIn, "Host"))
			})
		}
	})
}

// checkFile returns nil if a file contains a text, and only its owner may write it and its folder.
func checkFile(path, want string) error {
	if text, err := os.ReadFile(path); err != nil || !strings.Contains(string(text), want) {
		return errors.Join(fmt.Errorf("%s lacks %s", path, want), err)
	}
	for _, p := range []string{path, filepath.Dir(path)} {
		if info, err := os.Stat(p); err != nil || info.Mode()&0o022 != 0 {
			return errors.Join(fmt.Errorf("others may write %s", p), err)
		}
	}
	return nil
}
