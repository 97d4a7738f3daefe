package sshd

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

func newPublicKey(t *testing.T, kind string, bits int) cluster.SSHKey {
	t.Helper()
	_, key, err := sshkeys.Generate(cluster.SSHKeySpec{Type: kind, Bits: bits}, "")
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestJudgePeople asks a real sshd. A key counts as refused only if no origin of its owner is left.
func TestJudgePeople(t *testing.T) {
	suite.Require(t, suite.Slow)
	ed, rsa := newPublicKey(t, "ed25519", 0), newPublicKey(t, "rsa", 3072)
	revoked := filepath.Join(t.TempDir(), "revoked")
	public, _ := ssh.ParsePublicKey(ed.Blob)
	if err := os.WriteFile(revoked, ssh.MarshalAuthorizedKey(public), 0o644); err != nil {
		t.Fatal(err)
	}
	const noEd, office = "PubkeyAcceptedAlgorithms -ssh-ed25519\n", "Match Address 192.0.2.0/24\n"
	for _, c := range []struct {
		options, from string
		key           cluster.SSHKey
		says          string
	}{
		{noEd, "", ed, "no keys of type ssh-ed25519"},
		{noEd, "", rsa, ""},
		{"RequiredRSASize 4096", "", rsa, "no RSA keys of 3072 bits"},
		{"RevokedKeys " + revoked, "", ed, "which is revoked"},
		{office + noEd, "", ed, ""},
		{office + noEd, "192.0.2.128/25", ed, "no keys of type"},
		{noEd + office + "PubkeyAcceptedAlgorithms ssh-ed25519", "", ed, ""},
		{noEd + office + "PubkeyAcceptedAlgorithms ssh-ed25519", "198.51.100.7/32", ed, "no keys of type"},
		{"AllowUsers *@192.0.2.7", "192.0.2.0/24", ed, ""},
		{"AllowUsers *@192.0.2.7", "198.51.100.0/24", ed, "AllowUsers"},
		{"AllowUsers *@192.0.2.*", "", ed, ""},
		{"AuthenticationMethods publickey,password", "", ed, ""},
	} {
		t.Run(c.options+" "+c.from, func(t *testing.T) {
			s, person := startServer(t, c.options), sshkeys.Person{Name: "alice", Keys: []cluster.SSHKey{c.key}}
			if c.from != "" {
				person.From = []netip.Prefix{netip.MustParsePrefix(c.from)}
			}
			refused, err := s.JudgePeople(t.Context(), []sshkeys.Person{person})
			if err != nil || (len(refused) > 0) != (c.says != "") || !strings.Contains(fmt.Sprint(refused), c.says) {
				t.Errorf("%v, %v; want %q", refused, err, c.says)
			}
		})
	}
}

func startServer(t *testing.T, options string) *Server {
	t.Helper()
	d, dir := sshdtest.Start(t, sshdtest.OwnAddress(), options), t.TempDir()
	d.Manage(filepath.Join(dir, "sshd"), filepath.Join(dir, "dropins"))
	s := New(Config{Paths: paths.Layout{Root: dir}, Overrides: Overrides{SSHD: filepath.Join(dir, "sshd")}, Log: zap.NewNop()})
	if _, err := s.Current(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAdviseKeyType(t *testing.T) {
	ed, p384, rsa := newPublicKey(t, "ed25519", 0), newPublicKey(t, "ecdsa", 384), newPublicKey(t, "rsa", 3072)
	for _, c := range []struct {
		accepts string
		refused cluster.SSHKey
		want    string
	}{
		{"rsa-sha2-512,ecdsa-sha2-nistp256", ed, "ecdsa"},
		{"ecdsa-sha2-nistp256", p384, "ecdsa --ssh-key-bits=256"},
		{"ecdsa-sha2-nistp521", ed, "ecdsa --ssh-key-bits=521"},
		{"ssh-ed25519", rsa, "ed25519"},
		{"rsa-sha2-256", ed, "rsa"},
		{"rsa-sha2-256\nrequiredrsasize 4000", rsa, "rsa --ssh-key-bits=4096"},
		{"rsa-sha2-256\nrequiredrsasize 16384", rsa, ""},
		{"sk-ssh-ed25519@openssh.com", ed, ""},
	} {
		keyType, bits := proposeKeyType(sshkeys.ParseConfig("pubkeyacceptedalgorithms "+c.accepts), []cluster.SSHKey{c.refused})
		got := fault.Fault{KeyType: keyType, KeyBits: bits}.FormatKeyChange()
		if strings.TrimPrefix(got, "gnt-cluster modify --ssh-key-type=") != c.want {
			t.Errorf("%q: %q, want %q", c.accepts, got, c.want)
		}
	}
}

// TestPeopleWhoCannotBeJudgedGetANote: sshd reads 10.0/16 as a network, but no sample lies in it.
func TestPeopleWhoCannotBeJudgedGetANote(t *testing.T) {
	s := startServer(t, "PubkeyAuthentication no\nMatch Address 10.0/16\nPubkeyAuthentication yes")
	refused, err := s.JudgePeople(t.Context(), []sshkeys.Person{{Keys: []cluster.SSHKey{newPublicKey(t, "ed25519", 0)}}})
	if len(refused) > 0 || err != nil {
		t.Errorf("got %v, %v; want no refusal", refused, err)
	}

	if notes := s.found.ListNotes(); len(notes) != 1 || !strings.Contains(notes[0], `the address "10.0/16"`) {
		t.Errorf("got the notes %q, want one that names the address", notes)
	}
}
