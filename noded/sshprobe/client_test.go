package sshprobe

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// plainClient is a node with Rolekey's files for ssh, and a real sshd for each of node2 and node3.
type plainClient struct {
	Client
	config sshkeys.ClientConfig
	hosts  []sshkeys.Host
	all    []Destination
}

func requireNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeClientFile(t *testing.T, path, text string) {
	t.Helper()
	_, err := sshkeys.WriteClientConfig(path, []byte(text))
	requireNoError(t, err)
}

func newPlainClient(t *testing.T) *plainClient {
	t.Helper()
	suite.RequirePrograms(t, "ssh")
	t.Setenv("SSH_AUTH_SOCK", "")
	at := paths.Layout{Root: t.TempDir()}
	own := sshkeys.KeyDir{Path: at.In("keys")}
	key, _, err := own.Ensure(cluster.NewUUID())
	requireNoError(t, err)

	c := &plainClient{Client: Client{Paths: at, Home: at.RootHome(), Keys: []cluster.SSHKey{key}}}
	c.config = sshkeys.ClientConfig{Identities: []string{own.PrivateFile()}, KnownHosts: at.In("root/known_hosts"), RosterHosts: at.RosterHosts()}
	for _, name := range []string{"node2", "node3"} {
		d := sshdtest.Start(t, sshdtest.OwnAddress(), "KexAlgorithms ecdh-sha2-nistp256\nCiphers aes128-ctr,aes256-ctr")
		d.LetIn(key)
		host, err := sshkeys.KeyDir{Path: filepath.Join(d.Dir, "host")}.Held()
		requireNoError(t, err)

		c.config.User = d.Account
		c.config.LocalUser = d.Account
		keys, address := []cluster.SSHKey{host[0].Key}, d.Addr.Addr()
		c.hosts = append(c.hosts, sshkeys.Host{
			Node: cluster.NewUUID(), Name: cluster.Name(name + ".example"), Addresses: []netip.Addr{address}, Port: d.Addr.Port(), Keys: keys,
		})
		c.all = append(c.all, Destination{name + ".example", address.String(), keys}, Destination{name, address.String(), keys})
	}

	c.writeHosts(t, c.hosts)
	return c
}

func (c *plainClient) writeHosts(t *testing.T, hosts []sshkeys.Host) {
	t.Helper()
	block, err := sshkeys.KnownHostsBlock(cluster.UUID{1}, hosts)
	requireNoError(t, err)
	writeClientFile(t, c.config.KnownHosts, string(block.Bytes()))
	writeClientFile(t, c.config.RosterHosts, string(block.Bytes()))
}

// configure writes one file that stands for ~/.ssh/config, followed by /etc/ssh/ssh_config with its
// Include line. DIR in the texts stands for root's home. The drop-in gets a new source address, so that
// sshd's penalties for earlier failures do not apply.
func (c *plainClient) configure(t *testing.T, user, system string) {
	t.Helper()
	source := netip.MustParseAddr(sshdtest.OwnAddress())
	c.config.Bind = func(netip.Addr) netip.Addr { return source }
	dropIn, err := c.config.Render(c.hosts)
	requireNoError(t, err)
	writeClientFile(t, c.Paths.SSHDropIn(), string(dropIn))

	writeClientFile(t, c.Paths.In("root/config"), strings.ReplaceAll(user, "DIR", c.Home)+"\n")
	writeClientFile(t, c.locateSystemConfig(), fmt.Sprintf("Include %s\nInclude %s/*.conf\n%s\n",
		c.Paths.In("root/config"), filepath.Dir(c.Paths.SSHDropIn()), strings.ReplaceAll(system, "DIR", c.Home)))
}

// runPlainSSH runs a command on node3 as an administrator would.
func (c *plainClient) runPlainSSH(t *testing.T) error {
	out, err := exec.CommandContext(t.Context(), "ssh", "-F", c.locateSystemConfig(), "-oBatchMode=yes", "node3", "true").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// TestPlainSSH: with each configuration, either a real login works and there is no problem, or the login
// fails and the problem names the option.
func TestPlainSSH(t *testing.T) {
	c := newPlainClient(t)
	for _, tc := range []struct{ user, system, breaks string }{
		{},
		{system: "Host *\nSendEnv LANG LC_*\nHashKnownHosts yes\nGSSAPIAuthentication yes"},
		{system: "Host *\nUser nobody\nPort 1\nUserKnownHostsFile DIR/other\nGlobalKnownHostsFile DIR/other"},
		{system: "Ciphers aes256-ctr\nMACs hmac-sha2-256\nPubkeyAcceptedAlgorithms ssh-ed25519\nHostKeyAlgorithms ssh-ed25519"},
		{user: "Host *\nUserKnownHostsFile DIR/hosts.d/%k"},
		{user: "UserKnownHostsFile /dev/null"},
		{user: "GlobalKnownHostsFile /dev/null"},
		{user: "UserKnownHostsFile /dev/null\nGlobalKnownHostsFile /dev/null\nStrictHostKeyChecking no\nCiphers aes256-ctr"},
		{user: "UserKnownHostsFile /dev/null\nGlobalKnownHostsFile DIR/known_hosts"},
		{user: "ServerAliveInterval 30\nCompression yes\nForwardAgent yes\nLogLevel ERROR\nControlMaster auto\nControlPath DIR/%n"},
		{user: "IdentityFile DIR/missing\nIdentityAgent none\nPreferredAuthentications publickey,password"},
		{user: "Host git.example\nUser git\nProxyJump bastion\nHost * !node*\nUser admin"},
		{user: "Host node3\nHostName " + c.all[3].Address},

		{user: "User nobody", breaks: `User is "nobody"`},
		{user: "Host node3\nUser nobody", breaks: `'ssh node3': User is "nobody"`},
		{user: "Host * !node2*\nUser nobody", breaks: `User is "nobody"`},
		{user: "Host node3\nHostName " + sshdtest.OwnAddress() + "\nProxyCommand false", breaks: "HostName is"},
		{user: "Host node3\nProxyCommand false", breaks: "setting of ProxyCommand"},
		{user: "HostKeyAlgorithms rsa-sha2-512", breaks: `HostKeyAlgorithms is "rsa-sha2-512"`},
		{user: "HostKeyAlgorithms -ssh-ed25519", breaks: "setting of HostKeyAlgorithms"},
		{user: "HostKeyAlias other", breaks: "setting of HostKeyAlias"},
		{user: "UserKnownHostsFile /dev/null\nGlobalKnownHostsFile /dev/null", breaks: "GlobalKnownHostsFile or UserKnownHostsFile"},
		{user: "RevokedHostKeys DIR/missing", breaks: "setting of RevokedHostKeys"},
		{user: "PreferredAuthentications password", breaks: `PreferredAuthentications is "password"`},
		{user: "PubkeyAuthentication no", breaks: "PubkeyAuthentication is"},
		{system: "PubkeyAcceptedAlgorithms rsa-sha2-512", breaks: "PubkeyAccepted"},
		{system: "Ciphers aes192-ctr", breaks: "setting of Ciphers"},
		{user: "KexAlgorithms curve25519-sha256\nCompression yes", breaks: "setting of KexAlgorithms:"},
		{user: "AddressFamily inet6", breaks: "AddressFamily"},
		{user: "Host node3\nProxyJump nobody@node2", breaks: "ProxyJump is"},
		{user: "RemoteCommand tmux", breaks: `RemoteCommand is "tmux"`},
		{user: "ControlMaster auto\nControlPath DIR/sockets/%n", breaks: "ControlPath is"},
		{user: "NoSuchOption yes", breaks: "nosuchoption"},
	} {
		c.configure(t, tc.user, tc.system)
		if err := c.runPlainSSH(t); (err != nil) != (tc.breaks != "") {
			t.Errorf("%+q: the login ended with %v", tc, err)
		}

		problems, err := c.checkDestinations(t.Context(), c.all)
		if err != nil {
			problems = append(problems, err.Error())
		}
		if got := strings.Join(problems, "\n"); len(problems) > 1 || (got == "") != (tc.breaks == "") || !strings.Contains(got, tc.breaks) {
			t.Errorf("%+q: got the problems %q", tc, problems)
		}
	}
}

// TestOwnKnownHostsFileTrustsNoOldKey: if root has set UserKnownHostsFile, a host key that the roster
// has replaced is refused, even if root's default known_hosts still has it.
func TestOwnKnownHostsFileTrustsNoOldKey(t *testing.T) {
	c := newPlainClient(t)
	c.configure(t, "UserKnownHostsFile DIR/hosts.d/%k", "")
	old, err := os.ReadFile(c.config.KnownHosts)
	requireNoError(t, err)

	c.hosts[1].Keys = c.hosts[0].Keys
	c.writeHosts(t, c.hosts)
	writeClientFile(t, c.config.KnownHosts, string(old))
	if err := c.runPlainSSH(t); err == nil || !strings.Contains(err.Error(), "Host key verification failed") {
		t.Errorf("got %v, want a refused host key", err)
	}
}

// TestNodeThatRefusesIsNoProblemOfTheClient: root's options are not blamed if the login fails without them.
func TestNodeThatRefusesIsNoProblemOfTheClient(t *testing.T) {
	c := newPlainClient(t)
	c.config.User = "nobody"
	c.configure(t, "Ciphers aes256-ctr", "")
	if problems, err := c.checkDestinations(t.Context(), c.all); len(problems) > 0 || err != nil {
		t.Errorf("got %q and %v, want no problem", problems, err)
	}
}

// TestSilentNodeIsNoProblemOfTheClient: a test login to a node that never answers ends before the check's
// time does.
func TestSilentNodeIsNoProblemOfTheClient(t *testing.T) {
	c := newPlainClient(t)
	silent, err := net.Listen("tcp", netip.AddrPortFrom(c.hosts[0].Addresses[0], 0).String())
	requireNoError(t, err)
	defer silent.Close()
	c.hosts[0].Port = netip.MustParseAddrPort(silent.Addr().String()).Port()
	c.configure(t, "Ciphers aes256-ctr", "")

	limit, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx := announcedDeadline{limit, time.Now().Add(time.Second)}
	if problems, err := c.checkDestinations(ctx, c.all); len(problems) > 0 || err != nil {
		t.Errorf("got %q and %v, want no problem", problems, err)
	}
}

// announcedDeadline is a context that announces a deadline but outlives it, so that a busy machine cannot
// make it end.
type announcedDeadline struct {
	context.Context
	at time.Time
}

func (c announcedDeadline) Deadline() (time.Time, bool) { return c.at, true }

// TestOwnKnownHostsFileBesideTheSites: if the drop-in leaves GlobalKnownHostsFile to the site, a
// UserKnownHostsFile that hides the cluster's host keys is named.
func TestOwnKnownHostsFileBesideTheSites(t *testing.T) {
	c := newPlainClient(t)
	c.config.RosterHosts = ""
	c.configure(t, "UserKnownHostsFile /dev/null", "Host other\nGlobalKnownHostsFile DIR/other")
	problems, err := c.checkDestinations(t.Context(), c.all)
	if len(problems) != 1 || !strings.Contains(problems[0], "setting of UserKnownHostsFile:") || err != nil {
		t.Errorf("got %q and %v, want a problem with UserKnownHostsFile", problems, err)
	}
}

// TestDropInIsNotUsed: the advice to include the drop-in is given only if that helps.
func TestDropInIsNotUsed(t *testing.T) {
	c := newPlainClient(t)
	c.configure(t, "", "")
	config, dropIn := c.locateSystemConfig(), c.Paths.SSHDropIn()
	line := fmt.Sprintf("Include %s/*.conf", filepath.Dir(dropIn))
	include := fmt.Sprintf("root's ssh does not read %s: put '%s' at the beginning of %s", dropIn, line, config)
	check := func(text, want string) {
		t.Helper()
		problems, err := c.checkDestinations(t.Context(), c.all[:1])
		if got := strings.Join(problems, "\n"); got != want || err != nil {
			t.Errorf("%q: got %q and %v, want %q", text, got, err, want)
		}
	}

	for text, want := range map[string]string{
		line:                  "",
		"":                    include,
		"HostName %h.lan":     include,
		"Host other\n" + line: include,
		"HostName %h.lan\n" + line: `root's own ssh configuration breaks 'ssh node2.example': HostName is "node2.example.lan", ` +
			"which is no name or address of a node, so ssh does not use the cluster's key and host keys",
	} {
		writeClientFile(t, config, text+"\n")
		check(text, want)
	}

	requireNoError(t, os.Remove(config))
	check("no file", fmt.Sprintf("root's ssh does not read %s: create the missing file %s with the line '%s'", dropIn, config, line))
}

func TestChooseSamples(t *testing.T) {
	var all []Destination
	for i := range 100 {
		all = append(all, Destination{Name: fmt.Sprint("n", i), Address: fmt.Sprint("192.0.2.", i)})
	}

	var names []string
	for _, to := range chooseSamples(all, [][]string{{"*"}, {"n7?", "!n70"}, {"host", "192.0.2.99"}, {"other"}}) {
		names = append(names, to.Name)
	}
	if want := []string{"n0", "n70", "n71", "n99"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}
