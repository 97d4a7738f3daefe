package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG8OthersRewriteFiles: whatever others do to root's files on a node, the
// master enters it again by plain ssh, and so does the node the others.
// TestG8FilesAreRestoredInTime of tests/harness/vcluster bounds the time.
func TestG8OthersRewriteFiles(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master, node5 := w.FindNode(w.FindMaster()), w.FindNode("node5")
	t.Cleanup(func() { // verify rightly complains of a fight for the file, of which this run of noded knows
		w.Check(w.Kill(w.Ctx, node5.Name, lab.Noded))
		w.Check(w.Start(w.Ctx, node5.Name))
		w.WaitUntilIdle()
		w.VerifyCluster()
	})
	keys, known := node5.AuthorizedKeys(), node5.KnownHosts()
	dropIn := filepath.Join(node5.Root, "etc/ssh/ssh_config.d/50-rolekey.conf")
	login := func(ctx context.Context) error { return w.Login(ctx, master, node5) }
	for _, c := range []struct {
		what   string
		change func() error
		gone   bool // the change took everything away
	}{
		{"authorized_keys is rewritten", func() error { return os.WriteFile(keys, []byte("# mine\n"), 0o600) }, true},
		{"authorized_keys is removed", func() error { return os.Remove(keys) }, true},
		{"others may write it", func() error { return errors.Join(os.Chmod(keys, 0o666), os.Chmod(filepath.Dir(keys), 0o777)) }, false},
		{"the directory is removed", func() error { return os.RemoveAll(filepath.Dir(keys)) }, true},
	} {
		w.Check(c.change())
		if c.gone && exists(keys) && login(t.Context()) == nil {
			t.Log("put right before a login could fail: " + c.what)
		}
		t.Logf("%s: %s until the next login", c.what, w.WaitUntil("login after: "+c.what, login))
	}
	back := func(context.Context) error {
		for _, path := range []string{known, dropIn} {
			if info, err := os.Stat(path); err != nil || info.Size() == 0 {
				return errors.Join(errors.New(path+" is not back"), err)
			}
		}
		return nil
	}
	w.WaitUntil("known_hosts is back in the new directory", back) // noded writes it after authorized_keys
	w.Check(errors.Join(os.Truncate(known, 0), os.Remove(dropIn)))
	t.Logf("known_hosts and the drop-in: %s", w.WaitUntil("known_hosts and the drop-in are back", back))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
