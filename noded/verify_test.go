package noded

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/noded/check"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestKeyCopies: a candidate's key may lie in the node's own folder, and nowhere else.
func TestKeyCopies(t *testing.T) {
	t.Parallel()
	_, h := founded(t)
	m := h.member()
	own := m.keys.Held()
	if len(own) != 1 {
		t.Fatalf("%d keys", len(own))
	}
	if got, _ := m.keyCopies([]cluster.SSHKey{own[0].Public}); len(got) != 0 {
		t.Errorf("its own place: %+v", got)
	}
	text, err := os.ReadFile(own[0].Path)
	if err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(h.cfg.Paths.RootHome(), "backup.key")
	write(t, copied, text)
	if got, _ := m.keyCopies([]cluster.SSHKey{own[0].Public}); len(got) != 1 || got[0].Path != copied {
		t.Errorf("found %+v", got)
	}
	if modes := check.WrongModes(h.cfg.Paths); len(modes) != 0 {
		t.Errorf("modes: %q", modes)
	}
}

func TestState(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	id := first.member().id.Node
	mine := "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me\n"
	own, _ := first.d.keys.Newest(nil)
	copied := fmt.Sprintf("ssh-ed25519 %s copied\n", strings.Fields(first.authorizedKeys()[strings.Index(first.authorizedKeys(), " ssh-ed25519"):])[1])
	first.editFiles(func() { write(t, first.cfg.SSH.AuthorizedKeys, []byte(mine+first.authorizedKeys()+copied)) })
	var s rpc.NodeState
	if err := w.call(id, rpc.MethodState, "", nil, &s); err != nil {
		t.Fatal(err)
	}
	if s.Node != id || s.Version != w.at() || !s.Fresh || s.Roster != w.view.Load().Roster.Hash() || !s.SSHSetup || s.Forks != 0 {
		t.Errorf("state %+v", s)
	}
	if !s.PrivateKey || s.PublicKey == nil || string(s.PublicKey.Blob) != string(own.Blob) || !s.MasterKeys || len(s.Client) != 1 {
		t.Errorf("keys %+v", s)
	}
	if len(s.Authorized) != 1 || string(s.Authorized[0].Blob) != string(own.Blob) || !slices.Contains(s.Foreign, sshkeys.Fingerprint(*own)) {
		t.Errorf("authorized %v, foreign %v", s.Authorized, s.Foreign)
	}
	n := w.view.Load().Roster.Node(id)
	if s.Server != n.Server[0] || s.Identity != n.Identity[0] || s.ServerEnds.Before(time.Now()) {
		t.Errorf("certificates %+v", s)
	}
}
