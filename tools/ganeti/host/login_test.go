package host

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
	"rolekey/tools/ganeti"
)

// TestMain lets the test binary stand in for "rolekey ganeti serve-call".
func TestMain(m *testing.M) {
	if root := os.Getenv("HOST_TEST_SERVE"); root != "" {
		if err := ServeCall(context.Background(), NewLocal(paths.Layout{Root: root}), os.Stdin, os.Stdout); err != nil {
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// loginWorld is a machine with both kinds of keys, and a real sshd with the RSA host key that Ganeti shares.
type loginWorld struct {
	testMachine
	sshd                  *sshdtest.Server
	node                  ganeti.Node
	ganetiKey, rolekeyKey string
}

func newLoginWorld(t *testing.T) *loginWorld {
	w := &loginWorld{testMachine: newMachine(t)}
	w.write("/var/lib/ganeti/known_hosts", testCluster+" "+w.makeKey(rsaHostKey, "rsa")+"\n")
	w.ganetiKey, w.rolekeyKey = w.makeKey("/root/.ssh/id_ecdsa", "ecdsa"), w.makeKey("/var/lib/rolekey/ssh/id", "ed25519")
	w.startSSHD()
	program, err := os.Executable()
	must(t, err)
	w.writeScript("/path/rolekey", fmt.Sprintf("#!/bin/sh\nprintf 'noise of a profile'\nHOST_TEST_SERVE=%s exec %s\n", revealPath(w.layout.Root), revealPath(program)))
	w.saveHostKeys(w.readOwnHostKey())
	return w
}

// revealPath returns the path under which sshd, which has mounts of its own, finds a file of this process.
func revealPath(path string) string { return fmt.Sprintf("/proc/%d/root%s", os.Getpid(), path) }

// startSSHD puts another machine, with the same RSA key and its own Ed25519 key, behind the node's name.
func (w *loginWorld) startSSHD() {
	w.sshd = sshdtest.Start(w.t, "127.0.0.1", "HostKey "+revealPath(w.layout.In(rsaHostKey))+"\nSetEnv PATH="+revealPath(w.layout.In("/path")))
	w.node = ganeti.Node{Name: "localhost", Address: w.sshd.Addr.Addr(), SSHPort: w.sshd.Addr.Port()}
	w.admitKeys(w.ganetiKey, w.rolekeyKey)
}

func (w *loginWorld) readOwnHostKey() cluster.SSHKey {
	text, err := os.ReadFile(filepath.Join(w.sshd.Dir, "host", "id.pub"))
	must(w.t, err)
	key, err := sshkeys.ParsePublicLine(text)
	must(w.t, err)
	return key
}

func (w *loginWorld) saveHostKeys(keys ...cluster.SSHKey) {
	member := candmaptest.RosterNode(1)
	member.Name, member.Addresses, member.HostKeys = "localhost", []netip.Addr{w.node.Address}, keys
	w.saveRoster(member, candmaptest.RosterNode(2))
}

func (w *loginWorld) admitKeys(lines ...string) {
	must(w.t, os.WriteFile(filepath.Join(w.sshd.Dir, "authorized_keys"), joinLines(lines), 0o600))
}

// enableRolekeySSH writes the drop-in that noded writes on a candidate.
func (w *loginWorld) enableRolekeySSH() {
	c := sshkeys.ClientConfig{LocalUser: findAccount(), User: findAccount(), Identities: []string{w.layout.SSHKey()}, KnownHosts: w.inRootSSH("known_hosts")}
	text, err := c.Render([]sshkeys.Host{{
		Node: candmaptest.NodeID(1), Name: "localhost", Addresses: []netip.Addr{w.node.Address}, Port: 22, Keys: []cluster.SSHKey{w.readOwnHostKey()},
	}})
	must(w.t, err)
	w.write("/etc/ssh/ssh_config.d/50-rolekey.conf", string(text))
}

// expectProof wants a failure with the text, or none if that is empty.
func (w *loginWorld) expectProof(with ganeti.KeyOwner, want string) {
	w.t.Helper()
	failures, err := w.ProveLogins(w.t.Context(), with, []ganeti.Node{w.node})
	if got := showJSON(failures); err != nil || (want == "") != (len(failures) == 0) || !strings.Contains(got, want) {
		w.t.Fatalf("login with the keys of %s: %s, %v; want %q", with, got, err, want)
	}
}

// runGanetiSSH logs in with Ganeti's options alone.
func (w *loginWorld) runGanetiSSH() error {
	return checkLogin(w.t.Context(), slices.Concat(w.selectConfig(), w.listGanetiOptions(testCluster, w.node), nameDestination(w.node)))
}

func (w *loginWorld) callRemote(opts SSHOptions) error {
	opts.Layout = w.layout
	facts, err := NewRemote(testCluster, w.node, opts).Inspect(w.t.Context())
	if err == nil && facts.Name != "localhost" {
		w.t.Errorf("facts: %+v", facts)
	}
	return err
}

func TestProofUsesOneKindOfKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w := newLoginWorld(t)
	w.expectProof(ganeti.RolekeyKeys, "offers no key of Rolekey's")
	w.enableRolekeySSH()
	w.expectProof(ganeti.RolekeyKeys, "does not use the pinned host key")
	w.expectProof(ganeti.GanetiKeys, "offers no key of Ganeti's")
	must(t, errors.Join(w.PinHostKeys(t.Context()), w.OfferOwnKey(t.Context(), true)))
	w.admitKeys(w.ganetiKey)
	w.expectProof(ganeti.GanetiKeys, "")
	w.expectProof(ganeti.RolekeyKeys, "Permission denied")
	w.admitKeys(w.rolekeyKey)
	w.expectProof(ganeti.GanetiKeys, "Permission denied")
	w.expectProof(ganeti.RolekeyKeys, "")
	w.write("/var/lib/ganeti/known_hosts", "")
	w.expectProof(ganeti.GanetiKeys, "Host key verification failed")
	w.admitKeys(`command="true" ` + w.rolekeyKey)
	w.expectProof(ganeti.RolekeyKeys, "another command")
}

func TestOfferKeepsGanetiWorking(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w := newLoginWorld(t)
	w.enableRolekeySSH()
	w.admitKeys(w.ganetiKey)
	expectError(t, w.runGanetiSSH(), "Permission denied")
	must(t, w.callRemote(SSHOptions{}))
	must(t, w.OfferOwnKey(t.Context(), true))
	must(t, w.runGanetiSSH())
	must(t, w.OfferOwnKey(t.Context(), false))
	expectError(t, w.runGanetiSSH(), "Permission denied")
}

func TestPinsRefuseWrongMachine(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w := newLoginWorld(t)
	w.enableRolekeySSH()
	first := w.readOwnHostKey()
	w.startSSHD()
	must(t, w.runGanetiSSH()) // the shared key lets the wrong machine pass
	must(t, w.PinHostKeys(t.Context()))
	expectError(t, w.runGanetiSSH(), "Host key verification failed")
	w.expectProof(ganeti.RolekeyKeys, "Host key verification failed")
	if err := w.callRemote(SSHOptions{}); !errors.Is(err, ganeti.ErrUnreachable) {
		t.Errorf("call to the wrong machine: %v", err)
	}
	w.saveHostKeys(first, w.readOwnHostKey())
	w.write("/var/lib/ganeti/known_hosts", "")
	must(t, w.RefreshPins(t.Context()))
	must(t, w.runGanetiSSH())
	w.expectProof(ganeti.RolekeyKeys, "")
}

func TestRemoteFindsHostKeyInRoster(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w := newLoginWorld(t)
	w.write("/var/lib/ganeti/known_hosts", "")
	expectError(t, w.callRemote(SSHOptions{}), "Host key verification failed")
	must(t, w.Install(t.Context(), cluster.GanetiFull))
	must(t, w.callRemote(SSHOptions{}))
}

func TestRemoteTakesPersonsKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w := newLoginWorld(t)
	w.enableRolekeySSH()
	const file = "/home/a 100% person/key"
	w.admitKeys(w.makeKey(file, "ed25519"))
	expectError(t, w.callRemote(SSHOptions{}), "Permission denied")
	must(t, w.callRemote(SSHOptions{Identity: w.layout.In(file)}))
	socket := startAgent(t, w.layout.In(file))
	must(t, w.callRemote(SSHOptions{Agent: socket}))
	w.admitKeys(w.rolekeyKey)
	must(t, w.callRemote(SSHOptions{Agent: socket}))
}

func startAgent(t *testing.T, keyFile string) (socket string) {
	agent := exec.Command("ssh-agent", "-D", "-a", filepath.Join(t.TempDir(), "a"))
	out, err := agent.StdoutPipe()
	must(t, errors.Join(err, agent.Start()))
	t.Cleanup(func() { _, _ = agent.Process.Kill(), agent.Wait() })
	_, err = out.Read(make([]byte, 1000)) // it prints once it listens
	socket = agent.Args[3]
	add := exec.Command("ssh-add", keyFile)
	add.Env = append(os.Environ(), "SSH_AUTH_SOCK="+socket)
	must(t, errors.Join(err, add.Run()))
	return socket
}

func TestRemoteExplainsFailures(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w := newLoginWorld(t)
	_, err := NewRemote(testCluster, w.node, SSHOptions{Layout: w.layout}).ReadConfig(t.Context())
	expectError(t, err, "localhost: open "+revealPath(w.inGaneti("config.data")))
	w.writeScript("/path/rolekey", "#!/bin/sh\nprintf 'unknown \\033[2J command' >&2\nexit 1\n")
	if err := w.callRemote(SSHOptions{}); !errors.Is(err, ganeti.ErrNoRolekey) || strings.Contains(err.Error(), "\033") {
		t.Errorf("an earlier release: %q", err)
	}
	w.writeScript("/path/rolekey", "#!/bin/sh\necho '"+answerPrefix+`{"facts":{"rolekey_version":"0.8.0","keeps_record":true}}'`+"\n")
	_, err = NewRemote(testCluster, w.node, SSHOptions{Layout: w.layout}).Inspect(t.Context())
	expectError(t, err, `it has version "0.8.0"`)
	must(t, os.Remove(w.layout.In("/path/rolekey")))
	expectError(t, w.callRemote(SSHOptions{}), "install the package rolekey")
}

func TestEnsureKeysNamesServedHostKey(t *testing.T) {
	t.Parallel()
	w := newLoginWorld(t)
	own, rsa := formatKey(w.readOwnHostKey()), strings.TrimSpace(w.read(rsaHostKey+".pub"))
	w.write(ownHostKey, own+"\n")
	w.write("/var/lib/ganeti/ssconf_ssh_ports", fmt.Sprintf("localhost=%d\n", w.node.SSHPort))
	if keys, err := w.EnsureKeys(t.Context(), "ecdsa", 256); err != nil || keys.Root != w.ganetiKey || !slices.Equal(keys.Host, []string{rsa}) {
		t.Errorf("with all keys: %+v, %v", keys, err)
	}
	plain := sshdtest.Start(t, "127.0.0.1", "")
	w.write("/var/lib/ganeti/ssconf_ssh_ports", fmt.Sprintf("localhost=%d\n", plain.Addr.Port()))
	w.write("/root/.ssh/id_ecdsa.pub", w.rolekeyKey+"\n")
	if keys, err := w.EnsureKeys(t.Context(), "ecdsa", 256); err != nil || keys.Root != w.ganetiKey || !slices.Equal(keys.Host, []string{rsa, own}) {
		t.Errorf("with a wrong .pub file, and an sshd without RSA: %+v, %v", keys, err)
	}
	w.expectFile("/root/.ssh/id_ecdsa.pub", w.ganetiKey+"\n")
	_, err := w.EnsureKeys(t.Context(), "../x", 256)
	expectError(t, err, "no keys of type")
}
