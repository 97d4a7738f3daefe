package rootkey

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// realLogin logs in with the ssh program and the drop-in for these keys.
func realLogin(t *testing.T, d *sshdtest.Server, k *Set, listed ...cluster.SSHKey) error {
	t.Helper()
	dir := t.TempDir()
	files, agent, err := k.Identities(cluster.NodeID{1}, listed)
	if err != nil {
		return err
	}
	host, err := sshkeys.KeyDir{Path: filepath.Join(d.Dir, "host")}.Held()
	if err != nil {
		return err
	}
	h := sshkeys.Host{Node: cluster.NodeID{9}, Name: "node9.example", Addresses: []netip.Addr{d.Addr.Addr()}, Port: d.Addr.Port(), Keys: []cluster.SSHKey{host[0].Key}}
	known, err := sshkeys.KnownHostsBlock(cluster.UUID{5}, []sshkeys.Host{h})
	if err != nil {
		return err
	}
	write(t, filepath.Join(dir, "known"), known.Bytes())
	c := sshkeys.ClientConfig{LocalUser: d.Account, User: d.Account, KnownHosts: filepath.Join(dir, "known"), Identities: files, Agent: agent}
	text, err := c.Render([]sshkeys.Host{h})
	if err != nil {
		return err
	}
	write(t, filepath.Join(dir, "config"), text)
	cmd := exec.CommandContext(t.Context(), "ssh", "-F", filepath.Join(dir, "config"), "-o", "BatchMode=yes", "node9", "echo works")
	cmd.Env = append(os.Environ(), "SSH_AUTH_SOCK=")
	out, err := cmd.CombinedOutput()
	if err != nil || strings.TrimSpace(string(out)) != "works" {
		return fmt.Errorf("ssh: %w: %s", err, out)
	}
	return nil
}

// agentKeys returns a set whose agent is served below root.
func agentKeys(t *testing.T, root string) *Set {
	t.Helper()
	at := paths.Layout{Root: root}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	k := keysAt(at)
	l, err := paths.ListenUnix(at.SSHAgentSock(), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	serve := k.ServeAgent(l)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = serve(ctx)
	}()
	t.Cleanup(func() { cancel(); <-ended })
	return k
}

// TestRealSSHKeys logs in with keys of every kind, from files and from memory,
// with OpenSSH on both ends, while one key replaces the other.
func TestRealSSHKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	d := sshdtest.Start(t, "127.61.7.1", "LogLevel VERBOSE")
	for _, storage := range []cluster.SSHKeyStorage{cluster.StorageFile, cluster.StorageAgent} {
		k := agentKeys(t, filepath.Join(t.TempDir(), "a b%d"))
		var old []cluster.SSHKey
		for _, o := range []rpc.SSHKeyOrder{
			orderOf("ed25519", 0, storage), orderOf("ecdsa", 256, storage), orderOf("ecdsa", 384, storage),
			orderOf("ecdsa", 521, storage), orderOf("rsa", 3072, storage), orderOf("rsa", 4096, storage),
		} {
			o.Avoid = old
			key := given(t, k, o, old...)
			for _, c := range []struct {
				what           string
				listed, admits []cluster.SSHKey
			}{
				{"the new key is made", old, old},
				{"this node has the new map", append(old, key), old},
				{"the other has, too", append(old, key), append(old, key)},
				{"the old key is retired there", append(old, key), []cluster.SSHKey{key}},
			} {
				if len(c.listed) == 0 || len(c.admits) == 0 {
					continue
				}
				k.Retire(c.listed, cluster.NodeID{1}, time.Time{})
				d.LetIn(c.admits...)
				if err := realLogin(t, d, k, c.listed...); err != nil {
					t.Errorf("%s in %s: %s: %v", o.SSHKeySpec, storage, c.what, err)
				}
			}
			k.Retire([]cluster.SSHKey{key}, cluster.NodeID{1}, time.Time{})
			d.LetIn(key)
			if err := realLogin(t, d, k, key); err != nil {
				t.Errorf("%s in %s, alone: %v", o.SSHKeySpec, storage, err)
			}
			old = []cluster.SSHKey{key}
		}
		d.LetIn()
		if err := realLogin(t, d, k, old...); err == nil {
			t.Errorf("in %s: a key that is not authorized logs in", storage)
		}
	}
}

// TestRealSSHLongRoot: ssh accepts no path of a socket with more than 107 bytes.
func TestRealSSHLongRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: the way for long paths is root's")
	}
	d := sshdtest.Start(t, "127.61.7.2", "")
	root := filepath.Join(t.TempDir(), strings.Repeat("long", 30))
	k := agentKeys(t, root)
	key := given(t, k, orderOf("ed25519", 0, cluster.StorageAgent))
	d.LetIn(key)
	if err := realLogin(t, d, k, key); err != nil {
		t.Error(err)
	}
}

// TestRealSSHStalePublicHalf shows why a public half must never be beside a private
// one of another key.
func TestRealSSHStalePublicHalf(t *testing.T) {
	d := sshdtest.Start(t, "127.61.7.3", "")
	k := agentKeys(t, t.TempDir())
	key := given(t, k, orderOf("ed25519", 0, cluster.StorageFile))
	d.LetIn(key)
	other := ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey())
	write(t, k.dir.PrivateFile()+".pub", other)
	if err := realLogin(t, d, k, key); err == nil {
		t.Log("this ssh does not mind")
	}
	if err := k.Recover(cluster.NodeID{1}); err != nil {
		t.Fatal(err)
	}
	if err := realLogin(t, d, k, key); err != nil {
		t.Errorf("after a restart: %v", err)
	}
}

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}
