package noded

import (
	"cmp"
	"errors"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestG8LeaveKeepsForeignLines: what is ours goes, what is not stays.
func TestG8LeaveKeepsForeignLines(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := joined(t, w)
	w.promote(h, false)
	id := h.member().id.Node
	w.mustPush(id)
	const mine = "# mine\nssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me"
	h.appendKeys(mine)
	if !exists(h.cfg.Paths.SSHDropIn()) {
		t.Error("there is no drop-in for ssh")
	}
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil {
		t.Fatal(err)
	}
	if got := h.authorizedKeys(); got != mine {
		t.Errorf("authorized_keys:\n%s", got)
	}
	if got := h.read(h.cfg.SSH.KnownHosts); got != "" {
		t.Errorf("known_hosts:\n%s", got)
	}
	if exists(h.cfg.Paths.SSHDropIn()) || exists(h.cfg.Paths.NodeDir()) || exists(h.cfg.Paths.MapDir()) {
		t.Error("something of the cluster is left")
	}
	checkNoSecrets(t, h)
	if s := h.status(); s.State != "none" || !h.masterd.destroyed {
		t.Errorf("status %+v", s)
	}
	var last rpc.LocalViewReply
	for len(h.masterd.views) > 0 {
		last = <-h.masterd.views
	}
	if !last.Cluster.IsZero() {
		t.Error("masterd still thinks it is in a cluster")
	}
	w.demote(id)
	w.next(func(*candmap.Map) { w.nodes = w.nodes[:1] })
	if _, err := h.join(w.token(h.name)); err != nil {
		t.Errorf("joining again: %v", err)
	}
}

// checkNoSecrets looks for private keys in all that noded keeps.
func checkNoSecrets(t *testing.T, h *host) {
	t.Helper()
	err := filepath.Walk(h.cfg.Paths.StateDir(), func(path string, info os.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		if strings.Contains(h.read(path), "PRIVATE KEY") {
			t.Errorf("%s holds a private key", path)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// TestG7LeaveInterrupted: what cannot be removed at first is removed by the
// next run, and until then the node takes part as before.
func TestG7LeaveInterrupted(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := joined(t, w)
	h.masterd.setFail(failOnce(rpc.LocalKeysDestroy))
	if err := h.post(rpc.LocalLeave, struct{}{}, nil); err == nil {
		t.Fatal("leave did not fail")
	}
	if s := h.status(); s.State != "member" {
		t.Errorf("state %q", s.State)
	}
	if err := h.post(rpc.LocalLeave, struct{}{}, nil); err != nil {
		t.Fatal(err)
	}
	if s := h.status(); s.State != "none" {
		t.Errorf("state %q", s.State)
	}
}

// A node that was removed while it was away hears it from the candidates.
func TestRemovedWhileAway(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	id := h.member().id.Node
	h.stop()
	w.next(func(*candmap.Map) { w.nodes = w.nodes[:1] })
	w.mustPush(first.member().id.Node)
	h.allowCalls()
	h.up()
	m := h.member()
	await(t, m, "the node learns that it is removed", m.feed.Removed)
	if s := h.status(); s.State != "removed" || !strings.Contains(s.Problem, "noded leave --yes") || s.Node != id {
		t.Errorf("status %+v", s)
	}
	_, err := h.join(w.token(h.name))
	wantCode(t, "joining again without leaving", err, cluster.CodeConflict)
}

// staysWhole orders a node to leave, which must refuse, name what would be lost,
// and keep all of it. So must whoever wants the machine to be a new node, and
// never by a hint to leave, nor to recover where nothing is lost.
func staysWhole(t *testing.T, h *host, lost, instead string) {
	t.Helper()
	err := h.post(rpc.LocalLeave, struct{}{}, nil)
	wantCode(t, "leave", err, cluster.CodeConflict)
	if !strings.Contains(err.Error(), lost) || !strings.Contains(cluster.HintOf(err), instead) {
		t.Errorf("leave: %v; hint: %s; want %q and %q", err, cluster.HintOf(err), lost, instead)
	}
	_, initErr := h.init(initRequest(h))
	_, joinErr := h.join("rk1.x")
	restoreErr := h.post(rpc.LocalRestore, rpc.RestoreRequest{Name: h.name}, nil)
	fresh := h.member().keeper.Fresh()
	for what, err := range map[string]error{"init": initErr, "join": joinErr, "restore": restoreErr} {
		if hint := cluster.HintOf(err); err == nil || hint == "" || strings.Contains(hint, "leave") || fresh && strings.Contains(hint, "candidates") {
			t.Errorf("%s: %v; hint: %s", what, err, hint)
		}
	}
	if s := h.status(); s.State != "member" || h.masterd.destroyed {
		t.Errorf("something of it is gone: %+v", s)
	}
}

// TestG7LeaveKeepsACandidate: its state may be the last copy.
func TestG7LeaveKeepsACandidate(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	staysWhole(t, first, "lost for good", "--yes-do-it")
	h := joined(t, w)
	h.allowCalls()
	w.promote(h, false)
	w.mustPush(h.member().id.Node)
	staysWhole(t, h, "no other one answers", "bring the other candidates back") // the other one does not know this node yet
	w.mustPush(first.member().id.Node)
	staysWhole(t, h, "a copy of its state", "gnt-node remove")
	first.stop()
	staysWhole(t, h, "no other one answers", "--yes-do-it")
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil || h.status().State != "none" {
		t.Errorf("told that it is certain: %v", err)
	}
}

// TestLeaveHearsOfTheRemoval: right after gnt-node remove, or demote, the node
// itself may not have heard.
func TestLeaveHearsOfTheRemoval(t *testing.T) {
	for name, end := range map[string]func(w *world, id cluster.NodeID){
		"demoted": func(w *world, id cluster.NodeID) { w.demote(id) },
		"removed": func(w *world, id cluster.NodeID) {
			w.demote(id)
			w.next(func(*candmap.Map) { w.nodes = w.nodes[:1] })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, first := founded(t)
			h := joined(t, w)
			w.promote(h, false)
			for _, n := range []*host{first, h} {
				w.mustPush(n.member().id.Node)
			}
			end(w, h.member().id.Node)
			w.mustPush(first.member().id.Node)
			h.allowCalls()
			if err := h.post(rpc.LocalLeave, struct{}{}, nil); err != nil {
				t.Errorf("%v; hint: %s", err, cluster.HintOf(err))
			}
		})
	}
}

// TestLeaveOfANodeThatDoesNotRun goes by what lies on disk.
func TestLeaveOfANodeThatDoesNotRun(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := joined(t, w)
	h.stop()
	write(t, h.cfg.Paths.ServerCert(), []byte("damaged"))
	if err := os.MkdirAll(h.cfg.Paths.MasterdDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, h.cfg.Paths.CandidateCert(), []byte("x"))
	h.up()
	err := h.post(rpc.LocalLeave, struct{}{}, nil)
	if cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(err.Error(), "last copy") {
		t.Errorf("a candidate that does not run: %v", err)
	}
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil {
		t.Error(err)
	}
}

// TestG7NewClusterSparesState: a machine that lost its node folder may still hold
// the last copy of a cluster's state.
func TestG7NewClusterSparesState(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.masterd.start()
	h.up()
	if err := os.MkdirAll(h.cfg.Paths.MasterdDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, h.cfg.Paths.RaftDB(), []byte("state"))
	_, err := h.init(initRequest(h))
	restoreErr := h.post(rpc.LocalRestore, rpc.RestoreRequest{Name: h.name}, nil)
	for what, err := range map[string]error{"init": err, "restore": restoreErr} {
		if cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(cluster.HintOf(err), "last copy") {
			t.Errorf("%s: %v", what, err)
		}
	}
	wantCode(t, "leave", h.post(rpc.LocalLeave, struct{}{}, nil), cluster.CodeNoMap)
	if h.read(h.cfg.Paths.RaftDB()) != "state" {
		t.Error("the state is gone")
	}
}

func (h *host) mustLeave(t *testing.T, r rpc.LeaveRequest) (reply rpc.LeaveReply) {
	t.Helper()
	if err := h.post(rpc.LocalLeave, r, &reply); err != nil {
		t.Fatal(err)
	}
	return reply
}

// TestLeaveKeepsRootsLastKey: alice can log in until her lease ends, or until root deletes her key.
func TestLeaveKeepsRootsLastKey(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice")
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	left := h.mustLeave(t, rpc.LeaveRequest{Certain: true})
	if len(left.Kept) != 1 || !left.NoOwnKey || left.File != h.cfg.SSH.AuthorizedKeys {
		t.Fatalf("%+v", left)
	}
	if k := left.Kept[0]; k.Name != "alice" || k.Fingerprint != sshkeys.Fingerprint(d.Public("alice")) || time.Until(k.Until).Round(24*time.Hour) != 30*24*time.Hour {
		t.Errorf("%+v", k)
	}
	if refused(d, "alice") || strings.Count(h.authorizedKeys(), " rolekey:") != 1 {
		t.Errorf("alice is locked out, or a node's key is left:\n%s", h.authorizedKeys())
	}

	again := rpc.LeaveRequest{DeleteAdminKeys: true}
	if left = h.mustLeave(t, again); !left.NoOwnKey || len(left.Kept) > 0 || h.authorizedKeys() != "" || !refused(d, "alice") {
		t.Errorf("%+v, and the file has\n%s", left, h.authorizedKeys())
	}
	wantCode(t, "nothing is left to delete", h.post(rpc.LocalLeave, again, nil), cluster.CodeNoMap)
}

// alignSSHDPaths makes noded and sshd agree on the paths of the key file and of sshd's configuration.
// noded counts only keys in files that sshd lists, and only if sshd runs with the configuration file that
// noded knows. As root, sshd sees the test's folder under another path.
func alignSSHDPaths(t *testing.T, h *host, d *sshdtest.Server) {
	t.Helper()
	known := cmp.Or(h.cfg.SSH.SSHDConfig, h.cfg.Paths.SSHDConfig())
	if err := errors.Join(os.MkdirAll(filepath.Dir(known), 0o755), os.RemoveAll(known), os.Symlink(filepath.Join(d.Dir, "config"), known)); err != nil {
		t.Fatal(err)
	}

	text := "Match all\nAuthorizedKeysFile /run/test/authorized_keys " + filepath.Join(d.Dir, "authorized_keys") + "\n"
	if err := os.WriteFile(filepath.Join(d.Dir, "dropins/00-keys.conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestLeaveWithAKeyOfRoot: the administrators' keys go if sshd accepts another one.
func TestLeaveWithAKeyOfRoot(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "own")
	alignSSHDPaths(t, h, d)
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	own := string(ssh.MarshalAuthorizedKey(d.Keys["own"].PublicKey()))
	h.appendKeys(own)
	if left := h.mustLeave(t, rpc.LeaveRequest{Certain: true}); left.NoOwnKey || h.authorizedKeys() != own || refused(d, "own") {
		t.Errorf("%+v (%s), and the file has\n%s", left, left.Obstacle.Describe(), h.authorizedKeys())
	}
}

// TestDestroyKeepsKeysUnlessAnotherIsCertain sends the requests of "rolekey ganeti" and of "gnt-cluster
// destroy". Both ignore a key that sshd refuses, but only the former trusts a key that may work.
func TestDestroyKeepsKeysUnlessAnotherIsCertain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options string
		want    int // emergency keys for Ganeti
	}{
		"refused": {`command="echo Please login as debian" `, 0},
		"unsure":  {`from="192.0.2.1",command="backup" `, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w, h, d := administered(t, included, "alice", "own")
			alignSSHDPaths(t, h, d)
			w.admins(admin(d, "alice"))
			w.mustPush(h.member().id.Node)
			own := string(ssh.MarshalAuthorizedKey(d.Keys["own"].PublicKey()))
			h.appendKeys(c.options + own + own)

			var keys rpc.LocalRootKeysReply
			if err := h.post(rpc.LocalRootKeys, rpc.LocalRootKeysRequest{}, &keys); err != nil || keys.Emergency == nil || len(keys.Emergency) != c.want {
				t.Errorf("got the emergency keys %q, %v; want %d", keys.Emergency, err, c.want)
			}

			left := h.mustLeave(t, rpc.LeaveRequest{Certain: true})
			if len(left.Kept) != 1 || !strings.Contains(left.Obstacle.Describe(), "forced command") || refused(d, "alice") {
				t.Errorf("got %+v; want alice's key kept because of the forced command", left)
			}
		})
	}
}

// TestLeaveSaysWhoseKeysGo: the preview changes nothing, and names the keys that leave then deletes.
func TestLeaveSaysWhoseKeysGo(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "own")
	alignSSHDPaths(t, h, d)
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	preview := func() (r rpc.LeaveReply) {
		t.Helper()
		if err := h.local.Do(t.Context(), http.MethodGet, rpc.LocalLeave, nil, &r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := preview(); len(r.Kept) != 1 || len(r.Deleted) != 0 {
		t.Errorf("root has no other key: %+v", r)
	}
	h.appendKeys(string(ssh.MarshalAuthorizedKey(d.Keys["own"].PublicKey())))
	if r := preview(); len(r.Kept) != 0 || len(r.Deleted) != 1 || r.Deleted[0].Name != "alice" || refused(d, "alice") {
		t.Errorf("root has another key: %+v", r)
	}
	if r := h.mustLeave(t, rpc.LeaveRequest{Certain: true}); len(r.Deleted) != 1 || r.Deleted[0].Name != "alice" || !refused(d, "alice") {
		t.Errorf("%+v", r)
	}
}

// TestExportedLinesOutlastTheCluster: noded leaves them alone, and sshd accepts them within their limits.
func TestExportedLinesOutlastTheCluster(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob", "carol", "dave", "erin")
	alignSSHDPaths(t, h, d)
	w.admins(admin(d, "alice"), admin(d, "bob"), admin(d, "carol"), admin(d, "dave"), admin(d, "erin"))
	w.mustPush(h.member().id.Node)
	var text string
	for _, p := range []sshkeys.Person{
		{Name: "alice"},
		{Name: "bob", Until: time.Now().Add(time.Hour), From: []netip.Prefix{netip.MustParsePrefix(office + "/32")}},
		{Name: "carol", From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}},
		{Name: "dave", Until: time.Now().Add(-time.Minute)},
		{Name: "erin", Until: time.Now().Add(48 * time.Hour)},
	} {
		lines, err := p.ExportKey(d.Public(p.Name), 0)
		if err != nil {
			t.Fatal(err)
		}
		if p.Name == "erin" { // what an sshd before 9.1 reads
			lines = lines[1:]
		}
		text += strings.Join(lines, "\n") + "\n"
	}
	h.appendKeys(text)
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	h.mustLeave(t, rpc.LeaveRequest{Certain: true})
	if h.authorizedKeys() != text {
		t.Errorf("the file has\n%s", h.authorizedKeys())
	}
	for name, want := range map[string]bool{"alice": false, "bob": false, "carol": true, "dave": true, "erin": false} {
		if refused(d, name) != want {
			t.Errorf("%s is refused: %t", name, !want)
		}
	}
}
