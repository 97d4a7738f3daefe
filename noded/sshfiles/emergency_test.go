package sshfiles

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// What the status says about a node's emergency key.
const (
	counted = "counted"
	missing = "missing"
	unknown = "unknown"
)

// emergencyCase is a machine with an emergency key. In its texts, KEY stands for that key, OTHER for a key
// that no test logs in with, and HOME for the account's home.
type emergencyCase struct {
	want    string
	config  string // lines that precede the usual ones of sshd_config, or a Match block
	keys    string // content of authorized_keys; empty means KEY
	change  string // shell commands, which run in the account's home
	account string // empty means root
	isAlice bool   // KEY is also the key of the administrator alice
}

const (
	forcedLine = `no-port-forwarding,command="echo Please login as debian" KEY` + "\n"
	shared     = "daemon" // an account that every machine has, so that noded can look it up
	sharedUID  = 1
)

var emergencyCases = map[string]emergencyCase{
	"plain":                        {want: counted},
	"prohibit-password":            {want: counted, config: "PermitRootLogin prohibit-password"},
	"root may not log in":          {want: missing, config: "PermitRootLogin no"},
	"only forced commands":         {want: missing, config: "PermitRootLogin forced-commands-only"},
	"no keys":                      {want: missing, config: "PubkeyAuthentication no"},
	"only passwords":               {want: missing, config: "AuthenticationMethods password"},
	"root may not type a password": {want: missing, config: "AuthenticationMethods publickey,password\nPermitRootLogin prohibit-password"},
	"no sessions":                  {want: missing, config: "MaxSessions 0"},
	"locked password":              {want: missing, change: `printf 'root:!:19000:0:99999:7:::\n' | tee ../etc/shadow >../../shadow`},
	"chroot":                       {want: unknown, config: "ChrootDirectory /nonexistent"},
	"type not accepted":            {want: missing, config: "PubkeyAcceptedAlgorithms rsa-sha2-512"},
	"revoked by sshd":              {want: missing, config: "RevokedKeys HOME/revoked", change: "echo KEY >revoked"},
	"another key revoked by sshd":  {want: counted, config: "RevokedKeys HOME/revoked", keys: "OTHER\nKEY", change: "echo OTHER >revoked"},

	"AllowUsers admits":        {want: counted, config: "AllowUsers alice@*.example.com r??t"},
	"AllowUsers from anywhere": {want: counted, config: "AllowUsers root@*"},
	"AllowUsers excludes":      {want: missing, config: "AllowUsers alice bob@127.0.0.1"},
	"AllowUsers from a host":   {want: unknown, config: "AllowUsers root@127.0.0.1"},
	"DenyUsers of others":      {want: counted, config: "DenyUsers alice bob@127.0.0.1"},
	"DenyUsers":                {want: missing, config: "AllowUsers root\nDenyUsers ro*"},
	"DenyUsers from a host":    {want: unknown, config: "DenyUsers root@127.0.0.*"},
	"AllowGroups admits":       {want: counted, config: "AllowGroups admins root\nDenyGroups no-such-group"},
	"AllowGroups excludes":     {want: missing, config: "AllowGroups admins"},
	"DenyGroups":               {want: missing, config: "DenyGroups root"},

	"Match of another user":        {want: counted, config: "Match User git\nPubkeyAuthentication no"},
	"Match of another setting":     {want: counted, config: "Match Address 127.0.0.9\nX11Forwarding yes"},
	"Match refuses root":           {want: missing, config: "Match User root\nPubkeyAuthentication no"},
	"Match refuses an address":     {want: unknown, config: "Match Address 127.0.0.9\nPermitRootLogin no"},
	"Match admits only loopback":   {want: unknown, config: "Match Address *,!127.0.0.1\nPermitRootLogin no"},
	"Match spares a subnet":        {want: unknown, config: "Match Address 127.0.0.0/8,!127.0.0.0/29\nPermitRootLogin no"},
	"Match refuses a port":         {want: unknown, config: "ListenAddress 127.0.0.1:2222\nMatch LocalPort 2222\nPermitRootLogin no"},
	"Match chooses another file":   {want: unknown, config: "Match Address 127.0.0.9\nAuthorizedKeysFile .ssh/rolekey_keys"},
	"sshd does not read that file": {want: missing, config: "AuthorizedKeysFile .ssh/rolekey_keys"},

	"foreign owner":            {want: missing, change: "chown 1000 .ssh/authorized_keys"},
	"everybody may write":      {want: missing, change: "chmod 666 .ssh/authorized_keys"},
	"the group may write":      {want: unknown, change: "chmod 664 .ssh/authorized_keys"},
	"everybody may read":       {want: counted, change: "chmod 644 .ssh/authorized_keys; chmod 755 .ssh"},
	"open folder":              {want: missing, change: "chmod 777 .ssh"},
	"open home":                {want: missing, change: "chmod 757 ."},
	"open folder above home":   {want: counted, change: "chmod 777 .."},
	"StrictModes no":           {want: counted, config: "StrictModes no", change: "chown 1000 .ssh/authorized_keys; chmod 666 .ssh/authorized_keys"},
	"link":                     {want: counted, change: "mkdir keys; mv .ssh/authorized_keys keys; ln -s ../keys/authorized_keys .ssh"},
	"link into an open folder": {want: missing, change: "mkdir -m 777 keys; mv .ssh/authorized_keys keys; ln -s ../keys/authorized_keys .ssh"},
	"a second file is in order": {
		want: counted, keys: "OTHER\nKEY", change: "chmod 666 .ssh/authorized_keys; echo KEY >.ssh/authorized_keys2",
	},

	"forced first":              {want: missing, keys: forcedLine + "KEY"},
	"forced later":              {want: counted, keys: "KEY\n" + forcedLine},
	"another key is forced":     {want: counted, keys: `COMMAND="backup" OTHER` + "\nOTHER\nKEY"},
	"forced in an earlier file": {want: missing, keys: forcedLine, change: "echo KEY >.ssh/authorized_keys2"},
	"forced from a host":        {want: unknown, keys: `from="127.0.0.9",` + forcedLine + "KEY"},
	"forced until yesterday":    {want: counted, keys: `expiry-time="20200101",` + forcedLine + "KEY"},
	"forced until tomorrow":     {want: missing, keys: `expiry-time="20970101",` + forcedLine + "KEY"},
	"forced for certificates":   {want: counted, keys: "cert-authority," + forcedLine + "KEY"},
	"forced behind the block":   {want: missing, keys: forcedLine + "KEY", isAlice: true},
	"limited, then plain":       {want: counted, keys: `from="192.0.2.1" KEY` + "\nKEY"},
	"option with a value":       {want: missing, keys: `no-pty="yes" KEY`},

	"shared account":              {want: counted, account: shared, config: "PermitRootLogin no\nAllowGroups " + shared},
	"shared account denied":       {want: missing, account: shared, config: "DenyUsers " + shared},
	"shared account cannot read":  {want: missing, account: shared, change: "chown 0 .ssh/authorized_keys"},
	"shared account, root's file": {want: counted, account: shared, change: "chown 0 .ssh/authorized_keys; chmod 644 .ssh/authorized_keys"},
}

// TestEmergencyKeyCountsOnlyIfItOpensTheMachine compares the count with logins to a real sshd. A counted
// key must run a command, also after the machine has left. In all other cases, alice's key must stay.
func TestEmergencyKeyCountsOnlyIfItOpensTheMachine(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	d := sshdtest.Start(t, "127.0.0.1", "", "emergency")
	shareFolder(t, d)

	for name, c := range emergencyCases {
		t.Run(name, func(t *testing.T) {
			m := newEmergencyMachine(t, d, c)
			wantLogins := func(when string) {
				for _, from := range []string{"127.0.0.1", "127.0.0.9"} {
					if runs := runsCommand(t, d, cmp.Or(c.account, "root"), from); runs != (c.want == counted) && c.want != unknown {
						t.Errorf("%s, a login from %s runs a command: %t; but the key should be %s", when, from, runs, c.want)
					}
				}
			}

			if got := m.countEmergencyKey(); got != c.want {
				t.Errorf("the key is %s, want %s", got, c.want)
			}
			if !c.isAlice {
				wantLogins("in the cluster")
			}

			left, err := m.Leave(t.Context(), false)
			if isKept := len(left.Kept) == 1; err != nil || isKept == (c.want == counted) {
				t.Errorf("leave: got %+v, %v; want alice's key kept unless the key is counted", left, err)
			}
			if c.want == counted || c.isAlice {
				if c.isAlice {
					_, err = m.Leave(t.Context(), true)
					m.must(err)
				}
				wantLogins("without the cluster's lines")
			}
		})
	}
}

// shareFolder makes d.Dir valid for sshd, which has its own /tmp, and lets every account enter it.
func shareFolder(t *testing.T, d *sshdtest.Server) {
	t.Helper()
	script := `umask 022; chmod 755 . .. tmp; case $PWD in /tmp/*) mkdir -p ".${PWD%/*}"; ln -s /run/test ".$PWD";; esac`
	if out := sshdtest.RealShell("set -e; cd '" + d.Dir + "'; " + script); out != "" {
		t.Fatal(out)
	}
}

// newEmergencyMachine returns a node with the administrator alice, whose sshd is d, set up as c says.
func newEmergencyMachine(t *testing.T, d *sshdtest.Server, c emergencyCase) *machine {
	t.Helper()
	m := newMachine(t)
	root := filepath.Join(d.Dir, "machine")
	home := filepath.Join(root, "home")
	key := d.Public("emergency")
	fill := strings.NewReplacer("KEY", keyLine(key), "OTHER", keyLine(bob.SSH[0]), "HOME", home).Replace

	m.must(os.RemoveAll(root))
	m.cfg.Paths.Root = root
	for _, dir := range []string{filepath.Join(home, ".ssh"), m.cfg.Paths.NodeDir(), m.cfg.Paths.In("/etc/ssh"), m.cfg.Paths.RootHome()} {
		m.must(os.MkdirAll(dir, 0o755))
	}
	m.write(filepath.Join(home, ".ssh/authorized_keys"), fill(cmp.Or(c.keys, "KEY"))+"\n")
	m.write(filepath.Join(d.Dir, "shadow"), "root:*:19000:0:99999:7:::\n"+shared+":*:19000:0:99999:7:::\n")
	m.write(filepath.Join(d.Dir, "passwd"), fmt.Sprintf("root:x:0:0::%s:/bin/sh\n%s:x:%d:%[3]d::%[1]s:/bin/sh\n"+
		"sshd:x:65533:65534::/run/sshd:/usr/sbin/nologin\n", home, shared, sharedUID))

	// sshd takes the first value of a setting, and a Match block must come last.
	config := filepath.Join(d.Dir, "config")
	usual := "HostKey /run/test/host/id\nUsePAM no\nPermitRootLogin yes\nPidFile /run/test/none\nListenAddress 127.0.0.1:22\n" +
		"AuthorizedKeysFile .ssh/rolekey_keys .ssh/authorized_keys .ssh/authorized_keys2\n"
	m.write(config, usual)

	d.Manage(filepath.Join(root, "sshd"), filepath.Join(root, "dropins"))
	overrides := sshd.Overrides{
		SSHD:       filepath.Join(root, "sshd"),
		SSHDConfig: config,
		User:       c.account,
		Home:       home,
		HostKeys:   []string{filepath.Join(d.Dir, "host/id.pub")},
	}
	m.cfg.SSHD = sshd.New(sshd.Config{Paths: m.cfg.Paths, Overrides: overrides, Log: zap.NewNop()})

	person := newPerson(t, "alice")
	if c.isAlice {
		person = candmap.Person{Name: "alice", SSH: []cluster.SSHKey{key}}
	}
	if c.account != "" {
		c.change = fmt.Sprintf("chown -R %d .; %s", sharedUID, c.change)
	}
	m.enter(ct.Cluster, person)

	// The changes come after the node has read sshd's configuration, so it must notice them.
	before, match, hasMatch := strings.Cut(fill(c.config), "Match ")
	if hasMatch {
		usual += "Match " + match + "\n"
	}
	m.write(config, before+"\n"+usual)
	if out := sshdtest.RealShell("set -e; umask 022; cd '" + home + "'; " + fill(c.change)); out != "" {
		t.Fatal(out)
	}
	return m
}

// countEmergencyKey returns what the status would say about m.
func (m *machine) countEmergencyKey() string {
	m.t.Helper()
	set, err := m.cfg.SSHD.Current(m.t.Context())
	m.must(err)

	switch found := m.ListEmergencyKeys(m.t.Context(), set); {
	case !found.IsCertain():
		return unknown
	case len(found.Keys) == 0:
		return missing
	}
	return counted
}

// runsCommand reports whether a login to the account with d's key "emergency" runs the client's command.
// It starts an sshd for that connection, which reads the current configuration.
func runsCommand(t *testing.T, d *sshdtest.Server, account, from string) bool {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	defer l.Close()
	client, err := net.DialTCP("tcp", &net.TCPAddr{IP: net.ParseIP(from)}, l.Addr().(*net.TCPAddr))
	check(err)
	server, err := l.AcceptTCP()
	check(err)
	socket, err := server.File()
	check(err)

	cmd := d.Command("-i")
	cmd.Stdin, cmd.Stdout = socket, socket
	check(cmd.Start())
	check(cmp.Or(socket.Close(), server.Close()))
	defer func() {
		client.Close()
		_ = cmd.Wait() // sshd fails after a refused login
	}()

	config := &ssh.ClientConfig{User: account, Auth: []ssh.AuthMethod{ssh.PublicKeys(d.Keys["emergency"])}, HostKeyCallback: ssh.InsecureIgnoreHostKey()}
	conn, channels, requests, err := ssh.NewClientConn(client, "sshd", config)
	if err != nil {
		return false
	}
	session, err := ssh.NewClient(conn, channels, requests).NewSession()
	if err != nil {
		return false
	}
	out, _ := session.Output("echo ran") // only the output decides
	return string(out) == "ran\n"
}

// TestEmergencyKeyByReportedSettings has the cases that need no login, or that an older sshd lacks.
func TestEmergencyKeyByReportedSettings(t *testing.T) {
	for config, want := range map[string]string{
		"":                          counted,
		"refuseconnection yes\n":    missing,
		"pubkeyauthentication no\n": missing,

		// Whether a person has the second factor is not checked, and neither is ForceCommand.
		"authenticationmethods publickey,password\n": counted,
		"forcecommand /usr/bin/record-session\n":     counted,
	} {
		m := newMachine(t)
		m.enter(ct.Cluster, newPerson(t, "alice"))
		m.write(m.keys, m.read(m.keys)+keyLine(bob.SSH[0])+"\n")
		m.write(m.conf, m.read(m.conf)+config)

		// Nothing has told noded of the change yet.
		if preview, err := m.PreviewLeave(t.Context()); err != nil || preview.NoOwnKey == (want == counted) {
			t.Errorf("%q: got the preview %+v, %v; want a key that is %s", config, preview, err, want)
		}
		if got := m.countEmergencyKey(); got != want {
			t.Errorf("%q: the key is %s, want %s", config, got, want)
		}
	}
}

func TestEmergencyKeyIsUnknownWithoutSSHDsConfiguration(t *testing.T) {
	m := newMachine(t)
	m.enter(ct.Cluster, newPerson(t, "alice"))
	m.write(m.keys, m.read(m.keys)+keyLine(sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey()))+"\n")
	m.must(os.Remove(m.conf))

	if got := m.countEmergencyKey(); got != unknown {
		t.Errorf("the key is %s, want unknown", got)
	}
	m.wantKept(1)
}

// TestEmergencyKeyIsUnknownIfSSHDRunsWithAnotherFile: noded asks about a configuration that is not in use.
func TestEmergencyKeyIsUnknownIfSSHDRunsWithAnotherFile(t *testing.T) {
	d := sshdtest.Start(t, "127.0.0.1", "")
	m := newMachine(t)
	m.enter(ct.Cluster, newPerson(t, "alice"))
	m.write(m.keys, m.read(m.keys)+keyLine(bob.SSH[0])+"\n")
	m.write(m.conf, m.read(m.conf)+"pidfile "+filepath.Join(d.Dir, "pid")+"\n")

	if got := m.countEmergencyKey(); got != unknown {
		t.Errorf("the key is %s, want unknown", got)
	}
}
