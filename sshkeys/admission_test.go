package sshkeys

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// askable returns an sshd that answers questions here, even if this machine has no
// account for it and no /run/sshd.
func askable(t *testing.T) (s SSHD, dir string) {
	t.Helper()
	s.Path, dir = wrapped(t, findSSHD(t)), t.TempDir()
	if _, _, err := (KeyDir{Path: filepath.Join(dir, "host")}).Ensure(nodeA); err != nil {
		t.Fatal(err)
	}
	s.Args = []string{"-f", filepath.Join(dir, "config")}
	writeFile(t, filepath.Join(dir, "config"), "HostKey "+filepath.Join(dir, "host", "id")+"\n")
	if _, err := s.Ask(t.Context(), Login{User: "root"}); err != nil {
		t.Fatal("sshd does not answer:", err)
	}
	return s, dir
}

func publicLine(t *testing.T, k cluster.SSHKey) string {
	t.Helper()
	public, err := ssh.ParsePublicKey(k.Blob)
	if err != nil {
		t.Fatal(err)
	}
	return string(ssh.MarshalAuthorizedKey(public))
}

// TestSSHDNamesTheLine: a real sshd refuses root because of a setting in its main
// file, in an included file, or in a Match block. The reason names the line.
func TestSSHDNamesTheLine(t *testing.T) {
	s, dir := askable(t)
	key, _, err := KeyDir{Path: filepath.Join(dir, "key")}.Ensure(nodeA)
	if err != nil {
		t.Fatal(err)
	}
	root := Account{Name: "root", Home: "/root"}
	from := netip.MustParseAddr("192.0.2.1")
	config, more := filepath.Join(dir, "config"), filepath.Join(dir, "more.conf")
	revoked := filepath.Join(dir, "revoked")
	writeFile(t, revoked, publicLine(t, key))
	for _, c := range []struct{ main, more, want string }{
		{"", "", ""},
		{"PubkeyAuthentication no", "", "accepts no keys: its configuration says PubkeyAuthentication no (" + config + ":3)"},
		{"PermitRootLogin yes", "PermitRootLogin no", "says PermitRootLogin no (" + more + ":1)"},
		{"PermitRootLogin no\nMatch Address 192.0.2.0/24\nPermitRootLogin yes", "", ""},
		{"Match Address 192.0.2.0/24\nX11Forwarding no\nPermitRootLogin no", "PermitRootLogin yes", "says PermitRootLogin no (" + config + ":5)"},
		{"Match Address 198.51.100.0/24\nPermitRootLogin no", "", ""},
		{"AllowUsers deploy\nAllowUsers ops", "", "says AllowUsers deploy ops (" + config + ":3, " + config + ":4)"},
		{"AllowUsers root@198.51.100.*", "", "says AllowUsers root@198.51.100.* ("},
		{"AllowUsers root@192.0.2.0/24", "", ""},
		{"AllowUsers r??t@192.0.*,!192.0.2.7", "", ""},
		{"AllowUsers r??t@192.0.*,!192.0.2.1", "", "AllowUsers"},
		{"DenyUsers *", "", "says DenyUsers * ("},
		{"", "DenyGroups nobody wheel", "says DenyGroups nobody wheel (" + more + ":1)"},
		{"AllowGroups ssh", "", "says AllowGroups ssh ("},
		{"AllowGroups whee?", "", ""},
		{"AuthenticationMethods publickey,password", "", "more than a key: its configuration says AuthenticationMethods publickey,password ("},
		{"AuthenticationMethods publickey,password publickey", "", ""},
		{"PubkeyAcceptedAlgorithms rsa-sha2-512", "", "no keys of type ssh-ed25519: its configuration says PubkeyAcceptedAlgorithms rsa-sha2-512 ("},
		{"PubkeyAcceptedAlgorithms ssh-ed*", "", ""},
		{"MaxSessions 0", "", "says MaxSessions 0 ("},
		{"RevokedKeys " + revoked, "", "which is revoked: its configuration says RevokedKeys " + revoked + " ("},
		{"RevokedKeys " + revoked + ".none", "", "accepts no keys, because it cannot read"},
		{"UsePAM no", "", "because the password is locked: its configuration says UsePAM no ("},
		{"TrustedUserCAKeys " + revoked + "\nAuthorizedPrincipalsFile none", "", ""},
	} {
		writeFile(t, more, c.more+"\n")
		writeFile(t, config, "HostKey "+filepath.Join(dir, "host", "id")+"\nInclude "+more+"\n"+c.main+"\n")
		conf, err := s.Ask(t.Context(), Login{User: "root", From: from, To: netip.MustParseAddr("192.0.2.9")})
		if err != nil {
			t.Errorf("%q: %v", c.main, err)
			continue
		}
		v := Visitor{From: from, Groups: []string{"root", "wheel"}, Locked: strings.Contains(c.main, "UsePAM"), Keys: []cluster.SSHKey{key}}
		if got := conf.ListFaults(root, v).ListTexts(); len(got) > 1 || (len(got) == 1) != (c.want != "") || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%q and %q: %q, want %q", c.main, c.more, got, c.want)
		}
		if files := conf.Files(); len(files) < 2 || files[0] != config {
			t.Errorf("%q: files %q", c.main, files)
		}
	}
}

// TestLoginWithoutAddressIsLikeLoopback: sshd is asked about such a login as one from 127.0.0.1, so that
// answer must not be reused for other addresses.
func TestLoginWithoutAddressIsLikeLoopback(t *testing.T) {
	s, dir := askable(t)
	writeFile(t, filepath.Join(dir, "config"), "HostKey "+filepath.Join(dir, "host", "id")+"\nMatch Address 127.0.0.1\n\tAuthorizedKeysFile /a\n")
	unset := Login{User: "root"}
	c, err := s.Ask(t.Context(), unset)
	if err != nil {
		t.Fatal(err)
	}

	for address, want := range map[string]bool{"127.0.0.1": true, "192.0.2.1": false} {
		l := Login{User: "root", From: netip.MustParseAddr(address), To: netip.MustParseAddr(address)}
		if got := c.Alike(l) == c.Alike(unset); got != want {
			t.Errorf("a login from %s is alike: got %t, want %t", address, got, want)
		}
	}
}

// TestAlike: logins that no Match line distinguishes need only one question. A real
// sshd answers the same for all of them.
func TestAlike(t *testing.T) {
	s, dir := askable(t)
	writeFile(t, filepath.Join(dir, "config"), "HostKey "+filepath.Join(dir, "host", "id")+`
Match Address 192.0.2.0/25,!192.0.2.3 LocalPort 2022
	AuthorizedKeysFile /a
Match LocalAddress 2001:db8::/32 User root
	AuthorizedKeysFile /b
Match Host *.example
	AuthorizedKeysFile /c
`)
	answers := map[string]string{}
	kinds := map[string]bool{}
	var first Config
	for _, from := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.200", "2001:db8::1"} {
		for _, to := range []string{"192.0.2.9", "2001:db8::9"} {
			for _, port := range []uint16{22, 2022} {
				for _, host := range []string{"", "a.example"} {
					l := Login{User: "root", From: netip.MustParseAddr(from), To: netip.MustParseAddr(to), Port: port, Host: host}
					c, err := s.Ask(t.Context(), l)
					if err != nil {
						t.Fatal(err)
					}
					if !first.Answered() {
						first = c
					}
					kind, got := first.Alike(l), strings.Join(c.AuthorizedKeysFile, " ")
					if old, ok := answers[kind]; ok && old != got {
						t.Errorf("%+v: %s, and %s for another one that is alike", l, got, old)
					}
					answers[kind], kinds[got] = got, true
				}
			}
		}
	}
	if len(kinds) != 4 || len(answers) > 30 {
		t.Errorf("%d answers to %d kinds of logins", len(kinds), len(answers))
	}
}

// TestNoRunDir: an sshd before 9.3 answers once its folder exists, so the folder is
// made. A later one is asked in a way that needs no folder.
func TestNoRunDir(t *testing.T) {
	run, err := os.MkdirTemp("/run", "rolekey-test-")
	if err != nil {
		t.Skip("SKIP: cannot write to /run:", err)
	}
	t.Cleanup(func() { _ = os.Remove(run) })
	if err := os.Remove(run); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "sshd")
	writeFile(t, path, "#!/bin/sh\ncase \"$*\" in *-G*) echo usedns yes; exit;; esac\n[ -d "+run+" ] || { echo 'Missing privilege separation directory: "+run+"' >&2; exit 255; }\necho usedns no\n")
	if err := os.Chmod(path, 0o700); err != nil {
		t.Fatal(err)
	}
	c, err := SSHD{Path: path, Version: Version{9, 3}}.Ask(t.Context(), Login{})
	if _, there := os.Stat(run); err != nil || !c.UseDNS() || there == nil {
		t.Errorf("version 9.3: %v, %v, directory %v", c.UseDNS(), err, there)
	}
	for _, ask := range []func() error{
		func() error { _, err := SSHD{Path: path, Version: Version{9, 2}}.Ask(t.Context(), Login{}); return err },
		func() error { return SSHD{Path: path}.Check(t.Context()) },
	} {
		if err := ask(); err != nil {
			t.Error(err)
		}
		if info, err := os.Stat(run); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("directory: %v, %v", info, err)
		}
		if err := os.Remove(run); err != nil {
			t.Error(err)
		}
	}
}

// TestRevocationList reads a revocation list that ssh-keygen wrote.
func TestRevocationList(t *testing.T) {
	keygen, err := exec.LookPath("ssh-keygen")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	dir := t.TempDir()
	var keys []cluster.SSHKey
	for _, name := range []string{"plain", "sha1", "sha256", "good"} {
		k, _, err := KeyDir{Path: filepath.Join(dir, name)}.Ensure(nodeA)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, k)
	}
	list, spec := filepath.Join(dir, "krl"), filepath.Join(dir, "spec")
	text := "serial: 7\n"
	for i, kind := range []string{"key", "sha1", "sha256"} {
		text += kind + ": " + publicLine(t, keys[i])
	}
	writeFile(t, spec, text)
	if out, err := exec.Command(keygen, "-k", "-f", list, "-s", filepath.Join(dir, "good", "id.pub"), "-z", "3", spec).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	revoked, err := readRevoked(list)
	if err != nil {
		t.Fatal(err)
	}
	for i, k := range keys {
		if revoked(k) != (i < 3) {
			t.Errorf("key %d: %v", i, revoked(k))
		}
	}
	whole, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	for n := len(krlMagic) + 1; n < len(whole); n++ {
		writeFile(t, list, string(whole[:n]))
		if _, err := readRevoked(list); err == nil && n < len(krlMagic)+krlHeader {
			t.Errorf("%d bytes of it are read", n)
		}
	}
}

func TestRunningOptions(t *testing.T) {
	for text, want := range map[string]string{
		"sshd: /usr/sbin/sshd -D [listener] 0 of 10-100 startups":                                               "",
		"sshd: /usr/sbin/sshd -D -p 2222 -oPermitRootLogin=no -f /x [listener] 0 of 10-100 startups":            "-p|2222|-o|PermitRootLogin=no",
		"/usr/sbin/sshd\x00-D\x00-oPubkeyAcceptedKeyTypes=a,b\x00-o\x00AllowUsers deploy ops\x00-p23\x00-4\x00": "-o|PubkeyAcceptedKeyTypes=a,b|-o|AllowUsers deploy ops|-p|23",
		"": "", "sshd": "", "/usr/sbin/sshd -o": "",
	} {
		if got := strings.Join(RunningOptions(text), "|"); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	s, dir := askable(t)
	writeFile(t, filepath.Join(dir, "config"), "HostKey "+filepath.Join(dir, "host", "id")+"\nPermitRootLogin yes\nMaxSessions 5\nMatch all\nMaxSessions 0\n")
	s.Args = append(s.Args, RunningOptions("sshd -p 2222 -o PermitRootLogin=no -oMaxSessions=7")...)
	c, err := s.Ask(t.Context(), Login{User: "root"})
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(c.ListFaults(Account{Name: "root"}, Visitor{}).ListTexts(), "\n")
	if len(c.Port) != 1 || c.Port[0] != 2222 || !strings.Contains(got, "PermitRootLogin no (sshd's command line)") || !strings.Contains(got, "MaxSessions 0 ("+filepath.Join(dir, "config")+":5)") {
		t.Errorf("port %d, %s", c.Port, got)
	}
}

// TestQuietRealSSHD: Ask runs sshd with debugging output, which must not hide the configured LogLevel.
func TestQuietRealSSHD(t *testing.T) {
	s, dir := askable(t)
	for _, c := range []struct {
		config, option string
		isQuiet        bool
	}{
		{"", "", false},
		{"LogLevel VERBOSE\nLogLevel ERROR", "", false},
		{"loglevel error # less\nLogLevel INFO", "", true},
		{"LogLevel=QUIET", "", true},
		{"Match User root\nLogLevel ERROR", "", true},
		{"Match User bin\nLogLevel ERROR", "", false},
		{"LogLevel ERROR\nMatch User root\nLogLevel INFO", "", false},
		{"LogLevel INFO", "LogLevel=FATAL", true},
		{"LogLevel ERROR", "LogLevel INFO", false},
	} {
		writeFile(t, filepath.Join(dir, "config"), "HostKey "+filepath.Join(dir, "host", "id")+"\n"+c.config+"\n")
		asked := s
		if c.option != "" {
			asked.Args = append([]string{"-o", c.option}, s.Args...)
		}
		if conf, err := asked.Ask(t.Context(), Login{User: "root"}); err != nil || conf.IsQuiet() != c.isQuiet {
			t.Errorf("%q with option %q: quiet is %t, error %v", c.config, c.option, conf.IsQuiet(), err)
		}
	}
}
