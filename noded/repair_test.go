package noded

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"rolekey/noded/check"
	"rolekey/rpc"
)

// TestRepair: what others changed in the node's files is seen, put right, and
// said, and then there is nothing to do.
func TestRepair(t *testing.T) {
	t.Parallel()
	_, h := founded(t)
	m := h.member()
	v := m.keeper.View()
	set, err := m.sshd.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := m.derive(t.Context(), v); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(set.KnownHosts.Path)
	err = errors.Join(err, os.WriteFile(set.KnownHosts.Path, bytes.ReplaceAll(text, []byte("ssh-"), []byte("ssh_")), 0o600), os.Chmod(m.cfg.Paths.ServerKey(), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	if found := check.WrongModes(m.cfg.Paths); len(found) != 1 {
		t.Errorf("modes: %q", found)
	}
	var reply rpc.RepairReply
	m.repairFiles(t.Context(), v, &reply)
	if len(reply.Problems) > 0 || len(reply.Done) != 4 || !strings.HasPrefix(reply.Done[0], "put right: "+m.cfg.Paths.ServerKey()) {
		t.Errorf("reply %+v", reply)
	}
	if found := append(check.WrongModes(m.cfg.Paths), m.ssh.Differences(t.Context(), v)...); len(found) > 0 {
		t.Errorf("left: %q", found)
	}
}
