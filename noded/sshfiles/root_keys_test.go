package sshfiles

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestRootKeys: the keys of people in every file that sshd reads are listed, and those of
// the cluster are not.
func TestRootKeys(t *testing.T) {
	m := newMachine(t)
	m.write(m.conf, "authorizedkeysfile .ssh/a .ssh/b\nstrictmodes yes\n")
	if err := m.Authorize(t.Context(), view(time.Hour), fresh()); err != nil {
		t.Fatal(err)
	}
	one, two := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey()), sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	other := strings.TrimSuffix(m.keys, "a") + "b"
	m.write(m.keys, m.read(m.keys)+keyLine(one)+" one@home\n")
	m.write(other, "# mine\n"+keyLine(two)+" "+strings.Repeat("é", longComment)+"\n")
	got := m.RootKeys(t.Context())
	if len(got.Keys) != 2 || len(got.Problems) != 0 {
		t.Fatalf("%+v", got)
	}
	a, b := got.Keys[0], got.Keys[1]
	if !a.Key.Equal(one) || a.File != m.keys || a.Line != 5 || a.Comment != "one@home" {
		t.Errorf("%+v", a)
	}
	if !b.Key.Equal(two) || b.File != other || b.Line != 2 || len(b.Comment) > longComment {
		t.Errorf("%+v", b)
	}

	m.write(other, strings.Repeat(keyLine(two)+"\n", rpc.MaxRootKeys))
	if got := m.RootKeys(t.Context()); len(got.Keys) != rpc.MaxRootKeys || len(got.Problems) != 1 {
		t.Errorf("%d keys, problems %q", len(got.Keys), got.Problems)
	}
	if err := os.Remove(other); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(other, 0o700); err != nil {
		t.Fatal(err)
	}
	if got := m.RootKeys(t.Context()); len(got.Keys) != 1 || len(got.Problems) != 1 {
		t.Errorf("a directory: %+v", got)
	}
}

// TestRevokedKeysDoNotHide: a key that a map has listed comes first in a list that is cut, and
// whatever is not read is a problem.
func TestRevokedKeysDoNotHide(t *testing.T) {
	m, line := newMachine(t), keyLine(bob.SSH[0])+"\n"
	m.follow(bob)
	m.write(m.keys, strings.Repeat(keyLine(alice.SSH[0])+"\n", rpc.MaxRootKeys)+line)
	if got := m.RootKeys(t.Context()); !got.Truncated || len(got.Problems) != 1 || !got.Keys[0].Key.Equal(bob.SSH[0]) {
		t.Errorf("first %+v, problems %q", got.Keys[0], got.Problems)
	}
	m.write(m.keys, strings.Repeat("#", sshkeys.MaxFile)+"\n"+line)
	if got := m.RootKeys(t.Context()); len(got.Problems) != 1 {
		t.Errorf("a huge file: %+v", got)
	}
	m.must(os.Remove(m.keys))
	m.must(syscall.Mkfifo(m.keys, 0o600))
	if got := m.RootKeys(t.Context()); len(got.Keys)+len(got.Problems) != 0 {
		t.Errorf("a pipe: %+v", got)
	}
}

// TestRootKeysOfAllSources asks a real sshd, whose Match blocks name files that no candidate uses.
func TestRootKeysOfAllSources(t *testing.T) {
	m := newMachine(t)
	in := func(name string) string { return filepath.Join(m.cfg.Paths.RootHome(), name) }
	m.askRealSSHD(fmt.Sprintf(`AuthorizedKeysFile .ssh/a "with blank"
TrustedUserCAKeys %s
UseDNS yes
Match Address 198.51.100.0/24
	AuthorizedKeysFile network
Match Address 10.*
	AuthorizedKeysFile pattern
Match Host *.example.net
	AuthorizedKeysFile host
	AuthorizedKeysCommand /usr/bin/ldap-keys -w secret
	AuthorizedKeysCommandUser nobody
Match User git
	AuthorizedKeysFile git
`, in("authorities")))
	want := []string{"authorities", "host", "network", "pattern", "with blank"}
	for _, name := range append([]string{"git"}, want...) {
		m.write(in(name), keyLine(bob.SSH[0])+"\n")
	}
	got := m.RootKeys(t.Context())
	var files []string
	for _, k := range got.Keys {
		files = append(files, filepath.Base(k.File))
	}
	if slices.Sort(files); !slices.Equal(files, want) || len(got.Problems) > 0 {
		t.Errorf("files %q, problems %q", files, got.Problems)
	}
	if text := strings.Join(got.Sources, "\n"); len(got.Sources) != 2 || !got.OtherKeys || !strings.Contains(text, "ldap-keys") || strings.Contains(text, "secret") {
		t.Errorf("sources %q", got.Sources)
	}
}

// askRealSSHD replaces the machine's sshd by a real one with this configuration.
func (m *machine) askRealSSHD(config string) {
	server := sshdtest.Start(m.t, "127.0.0.1", "")
	path := filepath.Join(server.Dir, "config")
	m.write(path, regexp.MustCompile(`HostKey .*\n`).FindString(m.read(path))+config)
	script := "#!/bin/sh\nexec"
	for _, arg := range server.Command().Args {
		script += " '" + arg + "'"
	}
	program := filepath.Join(m.cfg.Paths.Root, "real-sshd")
	m.must(os.WriteFile(program, []byte(script+` "$@"`), 0o700))
	m.cfg.SSHD = sshd.New(sshd.Config{Paths: m.cfg.Paths, Overrides: sshd.Overrides{SSHD: program}, Log: m.cfg.Log})
	m.Files = New(m.cfg)
}

func TestAuthorityLineIsAnotherSource(t *testing.T) {
	m := newMachine(t)
	read := func(text string) rpc.RootKeysReply {
		m.write(m.keys, text+"\n")
		return m.RootKeys(t.Context())
	}
	m.follow(bob)
	line := "cert-authority " + keyLine(alice.SSH[0])
	first := read(line)
	if !first.OtherKeys || read(keyLine(alice.SSH[0])).OtherKeys || read(`expiry-time="19990101",`+line).OtherKeys {
		t.Errorf("only the unexpired line with cert-authority is a source: %+v", first)
	}
	if read("\n"+line).SourcesDigest != first.SourcesDigest || read("cert-authority "+keyLine(bob.SSH[0])).SourcesDigest == first.SourcesDigest {
		t.Error("a dismissal must last until the authority changes")
	}
}

// TestSoughtKeysComeFirst: no map has listed bob's key, which follows 3,000 lines with alice's.
func TestSoughtKeysComeFirst(t *testing.T) {
	m := newMachine(t)
	m.follow()
	filler := strings.Repeat(keyLine(alice.SSH[0])+"\n", 3000)
	m.write(m.keys, filler+keyLine(bob.SSH[0])+"\n")
	ofAlice, ofBob := []string{alice.SSH[0].Fingerprint()}, []string{bob.SSH[0].Fingerprint()}

	for _, c := range []struct {
		sought          *rpc.SoughtKeys
		first, problems int
		lacksValid      bool
	}{
		{nil, 1, 1, false},
		{&rpc.SoughtKeys{Revoked: ofBob}, 3001, 0, false},
		{&rpc.SoughtKeys{Valid: ofBob}, 3001, 0, false},
		{&rpc.SoughtKeys{Revoked: ofBob, Valid: ofAlice}, 3001, 0, true},
		{&rpc.SoughtKeys{Revoked: ofAlice}, 1, 1, false},
	} {
		got := m.SeekRootKeys(t.Context(), c.sought)
		if !got.Truncated || got.Keys[0].Line != c.first || len(got.Problems) != c.problems || got.LacksValid != c.lacksValid {
			t.Errorf("%+v: got line %d first, problems %q, LacksValid %t; want %+v", c.sought, got.Keys[0].Line, got.Problems, got.LacksValid, c)
		}
	}

	before := m.HashRootKeys(t.Context())
	m.write(m.keys, filler+keyLine(alice.SSH[0])+"\n")
	if m.HashRootKeys(t.Context()) == before {
		t.Error("the digest misses another key in a line that is not listed")
	}
}
