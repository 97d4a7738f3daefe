package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// awaitAuthorize switches how sshd learns the keys, and waits until a node follows.
func (w *world) awaitAuthorize(n lab.Node, way string) {
	w.T.Helper()
	w.admin(0, "gnt-cluster", "modify", "--ssh-authorize="+way)
	master := w.FindNode("node1").Addresses[0]
	w.WaitUntil(n.Name+" follows "+way, func(context.Context) error {
		text, err := os.ReadFile(n.File("/root/.ssh/authorized_keys"))
		if err == nil && strings.Contains(string(text), `from="`+master) != (way == "file") {
			err = errors.New(string(text))
		}
		return err
	})
	w.VerifyCluster()
	w.Check(w.Login(w.Ctx, w.FindNode("node1"), n))
}

// TestMachinesSSHDWithoutEd25519: as in FIPS mode. verify names what is refused and each remedy,
// sshd can ask noded, and new host keys reach the master.
func TestMachinesSSHDWithoutEd25519(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.FindNode("node3")
	t.Cleanup(func() { w.admin(0, "gnt-cluster", "modify", "--ssh-key-type=ed25519", "--ssh-authorize=file") })
	w.Check(w.shell("node1", "ssh-keygen -q -t ed25519 -N '' -f /tmp/fips-ed && ssh-keygen -q -t ecdsa -N '' -f /tmp/fips-ec"))
	w.admin(0, "gnt-cluster", "admin", "add", "alice", "--ssh-key", "/tmp/fips-ed.pub")
	t.Cleanup(func() { w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "alice") })
	const algorithms = " ecdsa-sha2-nistp256,rsa-sha2-512\n"
	w.configure(n, "PubkeyAcceptedAlgorithms"+algorithms+"HostKeyAlgorithms"+algorithms, "")

	w.wantVerify(1, "sshd accepts no keys of type ssh-ed25519", "gnt-cluster modify --ssh-key-type=ecdsa\n")
	w.admin(0, "gnt-cluster", "modify", "--ssh-key-type=ecdsa")
	w.Check(w.Login(w.Ctx, w.FindNode("node1"), n))
	w.wantVerify(1, "Administrator 'alice' cannot log in: sshd accepts no keys of type ssh-ed25519", "admin modify alice --add-ssh-key FILE")
	w.admin(0, "gnt-cluster", "admin", "modify", "alice", "--add-ssh-key", "/tmp/fips-ec.pub")
	w.wantVerify(0, "Administrator 'alice' cannot log in with SHA256:")
	w.awaitAuthorize(n, "command")

	w.Check(w.shell(n.Name, `cd /etc/ssh && for t in ed25519 ecdsa; do rm ssh_host_${t}_key* && ssh-keygen -q -t $t -N '' -f ssh_host_${t}_key; done`))
	w.reloadSSHD(n)
	w.WaitUntil("the master knows the new host keys", func(ctx context.Context) error { return w.Login(ctx, w.FindNode("node1"), n) })
}

func (w *world) shell(node, command string) error {
	_, err := w.Must(w.Ctx, 0, node, "sh", "-c", command)
	return err
}

// TestMachinesSSHDWithoutDropIns: without the folders and the Include line, each way of setting
// ExposeAuthInfo cures the error. Nobody reloads sshd or noded.
func TestMachinesSSHDWithoutDropIns(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.FindNode("node3")
	w.Check(w.shell("node1", "ssh-keygen -q -t ed25519 -N '' -f /tmp/plain-ed"))
	w.admin(0, "gnt-cluster", "admin", "add", "alice", "--ssh-key", "/tmp/plain-ed.pub")
	t.Cleanup(func() { w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "alice") })
	config, folder := n.File("/etc/ssh/sshd_config"), n.File("/etc/ssh/sshd_config.d")
	whole, err := os.ReadFile(config)
	w.Check(err)
	t.Cleanup(func() { w.Check(os.WriteFile(config, whole, 0o644)) })
	include, rest, _ := strings.Cut(string(whole), "\n")
	for _, cure := range []string{"ExposeAuthInfo yes", include} {
		w.Check(errors.Join(os.WriteFile(config, []byte(rest), 0o644), os.RemoveAll(folder), os.RemoveAll(n.File("/etc/ssh/ssh_config.d"))))
		w.reloadSSHD(n)
		w.wantVerify(1, "put this line at its beginning: "+include)
		w.Check(os.WriteFile(config, []byte(cure+"\n"+rest), 0o644))
		w.VerifyCluster()
		w.Check(w.shell("node1", `ssh node3 'test -s "$SSH_USER_AUTH"'`))
	}
	for _, dir := range []string{folder, filepath.Join(filepath.Dir(folder), "ssh_config.d")} {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("%s: %v, %v", dir, info, err)
		}
	}
}
