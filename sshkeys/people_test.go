package sshkeys

import (
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
)

// alice is the line of a person who may come from anywhere.
var alice = `expiry-time="20300102030405Z" ` + textOf(fixedKey(5), "rolekey:person:alice") + "\n"

var anywhere = netip.MustParseAddr("203.0.113.9")

func person(name string, keys ...cluster.SSHKey) Person {
	return Person{Name: name, Keys: keys, Until: expires}
}

func withPeople(t testing.TB, b Block, list ...Person) Block {
	t.Helper()
	b, err := b.WithPeople(list, modern)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestPeopleLines(t *testing.T) {
	bob := person("bob@desk", fixedKey(6))
	bob.From = from("192.0.2.7/24", "2001:db8::1/128")
	b := withPeople(t, block(t, entry(nodeA, fixedKey(1))), person("alice", fixedKey(5)), bob)
	want := begin + alice + `from="192.0.2.0/24,2001:db8::1",expiry-time="20300102030405Z" ` + textOf(fixedKey(6), "rolekey:person:bob@desk") + "\n" + lineA + end
	if got := string(b.Bytes()); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	old, err := block(t).WithPeople([]Person{person("alice", fixedKey(5))}, Options{NoExpiry: true})
	if got := string(old.Bytes()); err != nil || got != begin+textOf(fixedKey(5), "rolekey:person:alice")+"\n"+end {
		t.Errorf("for sshd before 7.7: %v\n%s", err, got)
	}
}

// TestG10PeopleFailClosed: an entry that does not check out is left out, and the others
// still count.
func TestG10PeopleFailClosed(t *testing.T) {
	good, weak := person("alice", fixedKey(5)), rsaKey(t, 2048)
	for what, spoil := range map[string]func(*Person){
		"no name":      func(p *Person) { p.Name = "" },
		"a line break": func(p *Person) { p.Name = "bob\nssh-ed25519" },
		"a blank":      func(p *Person) { p.Name = "bob smith" },
		"no end":       func(p *Person) { p.Until = time.Time{} },
		"zero prefix":  func(p *Person) { p.From = []netip.Prefix{{}} },
		"weak key":     func(p *Person) { p.Keys = []cluster.SSHKey{weak} },
		"injection":    func(p *Person) { p.Keys[0].Type = "ssh-ed25519 AAAA\nssh-rsa" },
	} {
		bad := person("bob", fixedKey(6))
		spoil(&bad)
		b, err := block(t).WithPeople([]Person{bad, good}, modern)
		if err == nil || string(b.Bytes()) != begin+alice+end {
			t.Errorf("%s: %v\n%s", what, err, b.Bytes())
		}
	}
}

// TestPersonNames: authorized_keys can have every name that the map can have.
func TestPersonNames(t *testing.T) {
	for _, name := range []string{
		"alice", "Alice.Smith+2@example.com", "0", strings.Repeat("x", 64), strings.Repeat("x", 65),
		"", "-a", ".a", "a b", "a\n", "a\"", "a,b", "ä", "a:b",
	} {
		want := candmap.CheckPersonName(name) == nil
		if got := PersonOf("rolekey:person:"+name) == name && name != ""; got != want {
			t.Errorf("%q: %v, and the map says %v", name, got, want)
		}
	}
}

// TestG4PeopleOffAndCut: a person's line that was disabled in place, in whole or in part, is
// recognised and opens nothing. So is one that the end of the file cuts off.
func TestG4PeopleOffAndCut(t *testing.T) {
	limited := person("bob", fixedKey(5))
	limited.From = from("192.0.2.0/24")
	keyOnly, err := block(t).WithPeople([]Person{person("carol", fixedKey(5))}, Options{NoExpiry: true})
	if err != nil {
		t.Fatal(err)
	}
	own := []string{alice, withPeople(t, block(t), limited).lines[0].text + "\n", keyOnly.lines[0].text + "\n"}
	b := block(t, entry(nodeA, fixedKey(1)))
	for _, line := range own {
		for n := 1; n <= len(offPrefix); n++ {
			torn := offPrefix[:n] + line[n:]
			if admits(torn, fixedKey(5), netip.MustParseAddr("192.0.2.1"), soon) {
				t.Errorf("sshd honours %q", torn)
			}
			if got, _ := splice(t, begin+torn+end+foreignC, b); got != blockA+foreignC {
				t.Errorf("%q becomes\n%s", torn, got)
			}
		}
	}
	for _, line := range own[:2] { // very old servers have the third form
		for n := strings.Index(line, " rolekey:"); n < len(line); n++ {
			if got, _ := splice(t, foreignC+begin+line[:n], b); got != foreignC+blockA {
				t.Errorf("%q becomes\n%s", line[:n], got)
			}
		}
	}
	// Somebody else may write an expiry, too.
	theirs := `expiry-time="20300102" ` + strings.TrimSuffix(textOf(fixedKey(5), ""), " ")
	if got, _ := splice(t, begin+theirs, b); got != blockA+theirs {
		t.Errorf("%q becomes\n%s", theirs, got)
	}
}

// TestG4PersonOnFullDisk: a removed person's key is disabled in place.
func TestG4PersonOnFullDisk(t *testing.T) {
	f := quickFile(t)
	startFile(t, f, blockOf(alice, lineA)+foreignC)
	f.fs = &faultFS{before: fullDisk}
	if _, err := f.Apply(block(t, entry(nodeA, fixedKey(1)))); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	text := readFile(t, f.Path)
	if admits(text, fixedKey(5), anywhere, soon) || !admits(text, fixedKey(1), expectFrom[1], soon) || !strings.HasSuffix(text, foreignC) {
		t.Errorf("file is\n%s", text)
	}
}

func TestParsePersonKey(t *testing.T) {
	ed, ec := token(t).PublicKey(), skECDSA(t)
	for _, k := range []cluster.SSHKey{KeyOf(ed), ec, newKey(t), rsaKey(t, 3072)} {
		if _, err := ParsePersonKey(k); err != nil {
			t.Errorf("%s: %v", k.Type, err)
		}
	}
	for _, k := range []cluster.SSHKey{KeyOf(ed), ec} {
		if _, err := ParseKey(k); err == nil {
			t.Errorf("%s is good for a node", k.Type)
		}
	}
	if _, err := ParsePersonKey(rsaKey(t, 2048)); err == nil {
		t.Error("a weak key is accepted")
	}
}

// TestG4PeopleRealSSHD logs in to a real sshd by people's lines.
func TestG4PeopleRealSSHD(t *testing.T) {
	n := startNode(t)
	v, err := ProbeSSHD(t.Context(), n.sshd)
	if err != nil {
		t.Fatal(err)
	}
	plain, key := newSigner(t)
	for what, signer := range map[string]ssh.Signer{"a plain key": plain, "a token": token(t)} {
		key = KeyOf(signer.PublicKey())
		try := func(when string, p Person, want bool) {
			t.Helper()
			p.Name, p.Keys = "alice@desk", []cluster.SSHKey{key, skECDSA(t)}
			b, err := block(t).WithPeople([]Person{p}, OptionsFor(v))
			if err != nil {
				t.Fatal(err)
			}
			apply(t, n.authKey, b)
			if err := tryKey(t, n, signer, "127.77.0.9"); (err == nil) != want {
				t.Errorf("%s, %s: %v", what, when, err)
			}
		}
		later := time.Now().Add(time.Hour)
		try("from anywhere", Person{Until: later}, true)
		try("from here", Person{Until: later, From: from("127.77.0.0/24")}, true)
		try("from elsewhere", Person{Until: later, From: from("127.78.0.0/24")}, false)
		try("expired", Person{Until: time.Now().Add(-2 * time.Second)}, false)
	}
}

// softToken signs like a security token. By default somebody touches it at once.
type softToken struct {
	key   ed25519.PrivateKey
	pub   ssh.PublicKey
	flags byte
}

// The flags of a signature.
const (
	flagTouched  = 0x01
	flagVerified = 0x04
)

const application = "ssh:"

func token(t *testing.T) softToken {
	t.Helper()
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := ssh.ParsePublicKey(ssh.Marshal(struct {
		Type        string
		Key         []byte
		Application string
	}{ssh.KeyAlgoSKED25519, pub, application}))
	if err != nil {
		t.Fatal(err)
	}
	return softToken{key, parsed, flagTouched}
}

func (s softToken) PublicKey() ssh.PublicKey { return s.pub }

// Sign makes a signature as PROTOCOL.u2f of OpenSSH describes it.
func (s softToken) Sign(_ io.Reader, data []byte) (*ssh.Signature, error) {
	about, digest := sha256.Sum256([]byte(application)), sha256.Sum256(data)
	end := []byte{s.flags, 0, 0, 0, 7} // with a counter
	text := append(append(about[:], end...), digest[:]...)
	return &ssh.Signature{Format: s.pub.Type(), Blob: ed25519.Sign(s.key, text), Rest: end}, nil
}

func skECDSA(t *testing.T) cluster.SSHKey {
	t.Helper()
	plain, err := ssh.ParsePublicKey(ecKey(t, elliptic.P256()).Blob)
	if err != nil {
		t.Fatal(err)
	}
	var parts struct {
		Type, Curve string
		Point       []byte
	}
	if err := ssh.Unmarshal(plain.Marshal(), &parts); err != nil {
		t.Fatal(err)
	}
	return cluster.SSHKey{Type: ssh.KeyAlgoSKECDSA256, Blob: ssh.Marshal(struct {
		Type, Curve string
		Point       []byte
		Application string
	}{ssh.KeyAlgoSKECDSA256, parts.Curve, parts.Point, application})}
}
