package noded

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/internal/audit"
	"rolekey/internal/testing/suite"
	"rolekey/internal/testing/waittest"
	"rolekey/rpc"
)

// eventually looks at files until something is so.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	waittest.Wait{Limit: patience, Every: 20 * time.Millisecond}.UntilTrue(t, what, ok) // events may be answered late
}

func (h *host) hasBlock(path string) bool {
	return strings.Contains(h.read(path), "# END ROLEKEY "+h.member().id.Cluster.String())
}

// TestG8ManagerRewrites: what a configuration manager does to the files is put
// right within a few seconds, its own lines stay, and it is written down.
func TestG8ManagerRewrites(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	_, h := founded(t)
	keys, known, dropIn := h.cfg.SSH.AuthorizedKeys, h.cfg.SSH.KnownHosts, h.cfg.Paths.SSHDropIn()
	eventually(t, "the files", func() bool { return h.hasBlock(keys) && h.hasBlock(known) && exists(dropIn) })
	const foreign = "# the manager's\n"
	for what, change := range map[string]func() error{
		"rewritten in place": func() error {
			return errors.Join(os.WriteFile(keys, []byte(foreign), 0o600), os.WriteFile(known, []byte(foreign), 0o600), os.WriteFile(dropIn, nil, 0o600))
		},
		"replaced": func() error {
			return errors.Join(os.WriteFile(keys+".new", []byte(foreign), 0o600), os.Rename(keys+".new", keys), os.Remove(known), os.Remove(dropIn))
		},
		"another directory": func() error {
			dir := filepath.Dir(keys)
			return errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700), os.WriteFile(keys, []byte(foreign), 0o600), os.RemoveAll(dir+".old"))
		},
		"no directory": func() error { return os.RemoveAll(filepath.Dir(keys)) },
	} {
		h.editFiles(func() {
			if err := change(); err != nil {
				t.Fatal(err)
			}
		})
		eventually(t, what, func() bool {
			return h.hasBlock(keys) && h.hasBlock(known) && strings.Contains(h.read(dropIn), "Match localuser")
		})
		if what != "no directory" && !strings.Contains(h.read(keys), foreign) {
			t.Errorf("%s: the manager's line is gone:\n%s", what, h.read(keys))
		}
	}
	var s rpc.NodeState
	h.member().ssh.State(t.Context(), h.member().keeper.View(), &s)
	if !strings.Contains(strings.Join(s.BlockProblems, "\n"), "another program keeps rewriting it") {
		t.Errorf("problems %q", s.BlockProblems)
	}
	h.stop()
	text := h.read(h.cfg.Paths.NodedAudit())
	for _, path := range []string{keys, known, dropIn} {
		n := 0
		for l := range strings.Lines(text) {
			if strings.Contains(l, string(audit.KeysRepaired)) && strings.Contains(l, path+`"`) {
				n++
			}
		}
		if n != 1 { // the others wait for their minute
			t.Errorf("%s: %d lines in the audit log:\n%s", path, n, text)
		}
	}
}
