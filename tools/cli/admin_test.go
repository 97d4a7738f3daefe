package cli

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"math/big"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/sshkeys"
)

// people is a master whose cluster can have administrators with SSH keys.
func people(t *testing.T) *machine {
	t.Helper()
	m := master(t, 2)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	return m
}

// keyPair writes a new key pair, and returns the path of the private half.
func keyPair(t *testing.T) (private string, key cluster.SSHKey) {
	t.Helper()
	text, key, err := sshkeys.Generate(cluster.DefaultSSHKey, "alice@laptop")
	if err != nil {
		t.Fatal(err)
	}
	d := sshkeys.KeyDir{Path: filepath.Join(t.TempDir(), "keys")}
	if err := d.Add(text, cluster.NodeID{1}); err != nil {
		t.Fatal(err)
	}
	return d.PrivateFile(), key
}

func TestAdminAdd(t *testing.T) {
	m := people(t)
	file, _ := keyPair(t)
	var op map[string]any
	m.b.OnSubmit = func(id int64, got map[string]any) {
		op = got
		u := succeeds(`[["ssh_key_added","SHA256:x"],["from","anywhere"],["until","2027-03-01T17:00:00Z"]]`)
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	const want = "Added administrator alice\n - SSH key added: SHA256:x\n - may log in from: anywhere\n - access expires: 2027-03-01 18:00:00 +0100\n"
	if out := m.want(Cluster, "admin", "add", "alice", "--ssh-key", file+".pub", "--until", "2199-03-01 18:00"); out != want {
		t.Errorf("output:\n%s", out)
	}
	keys, _ := op["ssh"].([]any)
	if op["name"] != "alice" || op["until"] != "2199-03-01T17:00:00Z" || op["new"] != true || len(keys) != 1 {
		t.Errorf("operation: %v", op)
	}
	private, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r := m.run(Cluster, "admin", "add", "alice", "--ssh-key", file)
	if r.code != ExitFailed || !strings.Contains(r.err, "is a private key, which must stay with its owner. Give the public one: "+file+".pub") || strings.Contains(r.err, string(private[40:60])) {
		t.Errorf("a private key: %+v", r)
	}
}

// TestReadSSHKeys reads what people have.
func TestReadSSHKeys(t *testing.T) {
	_, key := keyPair(t)
	_, other := keyPair(t)
	line := func(k cluster.SSHKey) string { return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob) }
	word := base64.StdEncoding.EncodeToString(key.Blob)
	token := ssh.Marshal(struct {
		Type, Key, App string
	}{"sk-ssh-ed25519@openssh.com", strings.Repeat("k", 32), "ssh:"})
	weak, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 1023, 1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	dsa := ssh.Marshal(struct {
		Type       string
		P, Q, G, Y *big.Int
	}{"ssh-dss", new(big.Int).SetBit(big.NewInt(1), 1023, 1), new(big.Int).SetBit(big.NewInt(1), 159, 1), big.NewInt(2), big.NewInt(4)})
	parsed, err := sshkeys.ParseKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text, _, err := sshkeys.Generate(cluster.DefaultSSHKey, "authority")
	if err != nil {
		t.Fatal(err)
	}
	signer, err := sshkeys.ParsePrivate(text)
	if err != nil {
		t.Fatal(err)
	}
	cert := &ssh.Certificate{Key: parsed, CertType: ssh.UserCert, ValidBefore: ssh.CertTimeInfinity}
	if err := cert.SignCert(rand.Reader, signer); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		text string
		keys int
		says string
	}{
		"plain":                 {line(key) + " alice@laptop\n", 1, ""},
		"without a newline":     {line(key), 1, ""},
		"from Windows":          {"\ufeff# keys of alice\r\n\r\n" + line(key) + " alice@laptop\r\n" + line(other) + "\r\n", 2, ""},
		"twice":                 {line(key) + " a\n" + line(key) + " b\n", 1, ""},
		"a comment with blanks": {line(key) + " Alice's \x1b[31mlaptop, 2026\n", 1, ""},
		"on a token":            {line(cluster.SSHKey{Type: "sk-ssh-ed25519@openssh.com", Blob: token}), 1, ""},
		"of PuTTY":              {"---- BEGIN SSH2 PUBLIC KEY ----\nComment: \"ed25519-key: 2026\"\nSubject: a\\\nb\n" + word[:64] + "\n" + word[64:] + "\n---- END SSH2 PUBLIC KEY ----\n", 1, ""},
		"with options":          {`from="192.0.2.1",no-pty ` + line(key), 0, "line 1: options before the key are not taken over"},
		"cut off":               {line(other) + "\n" + line(key)[:40] + "\n", 0, "line 2: this is no public SSH key"},
		"a certificate":         {string(ssh.MarshalAuthorizedKey(cert)), 0, "this is a certificate"},
		"a weak key":            {string(ssh.MarshalAuthorizedKey(weak)), 0, "ssh-rsa key of 1024 bits: want 2048 or more. ssh-keygen -t ed25519"},
		"a DSA key":             {"ssh-dss " + base64.StdEncoding.EncodeToString(dsa), 0, `type "ssh-dss" is not allowed: use ssh-ed25519`},
		"nothing":               {"# none yet\n", 0, "contains no SSH key"},
		"a PuTTY file":          {"PuTTY-User-Key-File-3: ssh-ed25519\nPrivate-Lines: 1\nSECRET\n", 0, "is a private key"},
		"a host's entry":        {"node1.example " + line(key), 0, "options before the key"},
	} {
		a := &app{in: strings.NewReader(c.text)}
		keys, err := a.readSSHKeys([]string{"-"})
		if len(keys) != c.keys || (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %d keys, %v", name, len(keys), err)
		}
		if err != nil && (strings.Contains(err.Error(), "SECRET") || strings.Contains(err.Error(), "\x1b")) {
			t.Errorf("%s: the error shows the file: %v", name, err)
		}
	}
}

// TestKeyAsArgument: people paste the key instead of the name of its file.
func TestKeyAsArgument(t *testing.T) {
	_, key := keyPair(t)
	a := &app{}
	pasted := key.Type + " " + base64.StdEncoding.EncodeToString(key.Blob) + " alice@laptop"
	if keys, err := a.readSSHKeys([]string{pasted}); err != nil || len(keys) != 1 || !keys[0].Equal(key) {
		t.Errorf("%d keys, %v", len(keys), err)
	}
	if _, err := a.readSSHKeys([]string{"no such file"}); err == nil || !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

func TestParseUntil(t *testing.T) {
	now := time.Date(2026, 12, 23, 12, 0, 0, 0, time.Local)
	for text, want := range map[string]string{
		"2027-03-01T18:00:00Z": "2027-03-01T18:00:00Z", "2027-03-01": "2027-02-28T23:00:00Z", "2027-03-01 18:00": "2027-03-01T17:00:00Z",
		"2027-03-01T18:00": "2027-03-01T17:00:00Z", "90d": "2027-03-23T11:00:00Z", "12h": "2026-12-23T23:00:00Z", "2w": "2027-01-06T11:00:00Z", "1h30m": "2026-12-23T12:30:00Z",
		"2027-03-01 00:00:00 +0000": "2027-03-01T00:00:00Z", "20270301": "2027-02-28T23:00:00Z", "20270301180000Z": "2027-03-01T18:00:00Z",
		"1y": "2027-12-23T11:00:00Z", "1d12h": "2026-12-24T23:00:00Z", "213504d": "", "200y": "", "2200-01-02": "",
		"2026-12-23": "", "2026-12-23 11:59": "", "-1h": "", "0d": "", "tomorrow": "", "90": "", "01.03.2027": "", "": "", "never ": "",
	} {
		got, err := parseUntil(text, now)
		if (err == nil) != (want != "") || err == nil && got.Format(time.RFC3339) != want {
			t.Errorf("%q: %v, %v, want %q", text, got, err, want)
		}
	}
}

// TestAdminCommands: what the commands print, and what they ask for.
func TestAdminCommands(t *testing.T) {
	m := people(t)
	cert := state.RAPIAdminChange{Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: statetest.Epoch.Add(time.Hour)}
	m.b.Do(state.KindRAPIAdmin, cert)
	until := time.Date(2199, 3, 1, 17, 0, 0, 0, time.UTC)
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{
		Name: "alice", SSH: []cluster.SSHKey{statetest.SSHKey(9, "alice")}, From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
		FromNodes: []cluster.NodeID{statetest.ID(2)}, Until: until, Recipient: "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p",
	}})
	shows(t, adminListed, m.want(Cluster, "admin", "list"))
	shows(t, adminListedJSON, m.want(Cluster, "admin", "list", "--json"))
	shows(t, adminShown, m.want(Cluster, "admin", "show", "alice")+m.want(Cluster, "admin", "show", "bob"))
	if end := formatAccessExpiry(wire.Person{Until: &until}, until); end != "2199-03-01 18:00:00 +0100 (expired)" {
		t.Errorf("an end that has come: %s", end)
	}
	m.fail(ExitFailed, "There is no administrator eve", Cluster, "admin", "show", "eve")
	m.fail(ExitFailed, "Give what the person gets", Cluster, "admin", "add", "eve")
	m.fail(ExitFailed, "at least one of the parameters", Cluster, "admin", "modify", "alice")
	m.fail(ExitFailed, "--days is for a new certificate", Cluster, "admin", "modify", "alice", "--days", "9")
	m.fail(ExitFailed, "would have no effect", Cluster, "admin", "modify", "alice", "--from", "anywhere", "--from", "192.0.2.1")
	m.fail(ExitFailed, "is in the past", Cluster, "admin", "modify", "alice", "--until", "2020-01-01")
	m.fail(ExitFailed, "private key", Cluster, "admin", "modify", "alice", "--recipient", "AGE-SECRET-KEY-1QQQ")

	end := statetest.Epoch.Add(30 * 24 * time.Hour)
	u := succeeds(`[["ssh_key_removed","SHA256:x"],["certificate","none"]]`)
	u.Unreachable = &[]state.Unreachable{{Node: "node2.lab.test", SSHUntil: &end}}
	m.ends(u)
	r := m.run(Cluster, "admin", "remove", "alice", "--yes-do-it")
	if r.code != ExitPending || r.out != "" || !strings.Contains(r.err, "node2.lab.test: earlier SSH access expires at the latest: ") {
		t.Errorf("remove: %+v", r)
	}
	s, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	if op := string(s.Jobs[s.NextJob-1].Ops[0]); op != `{"OP_ID":"OP_CLUSTER_ADMIN","force":true,"name":"alice","remove":true}` {
		t.Errorf("operation: %s", op)
	}
	m.ends(succeeds(`[["permission","write"],["certificate","-----BEGIN CERTIFICATE-----\nA\n"],["ca","-----BEGIN CERTIFICATE-----\nB\n"]]`))
	r = m.run(Cluster, "admin", "modify", "bob", "--permission", "write", "--no-such-flag")
	if r.code != ExitFailed {
		t.Errorf("an unknown flag: %+v", r)
	}
	r = m.run(Cluster, "admin", "modify", "bob", "--permission", "write")
	if r.out != "-----BEGIN CERTIFICATE-----\nA\n-----BEGIN CERTIFICATE-----\nB\n" || !strings.Contains(r.err, "Modified administrator bob") {
		t.Errorf("a certificate among other changes: %+v", r)
	}
}

func shows(t *testing.T, want, got string) {
	t.Helper()
	if got != want {
		t.Errorf("output:\n%s", got)
	}
}

const adminListed = `Name  Permission CertEnds                  Digest       SSHKeys From                             Until
alice -          -                         -            1       192.0.2.0/24,node:node2.lab.test 2199-03-01 18:00:00 +0100
bob   read       2026-11-22 14:00:00 +0100 81b637d8fcd2 0       -                                never
`

const adminListedJSON = `[
  {
    "name": "alice",
    "permission": null,
    "not_after": null,
    "digest": null,
    "changed": "2026-11-22T12:00:07Z",
    "ssh": [
      {
        "type": "ssh-ed25519",
        "blob": "AAAAC3NzaC1lZDI1NTE5AAAAIHxl1qeqFVNzxIXhO30WOsI/frjm7UdnEZ8qLjjJwE8I",
        "fingerprint": "SHA256:T09IlCPrEgJOzm0mw4116ao6FwUmx2l6z/9EINBMwyg"
      }
    ],
    "from": [
      "192.0.2.0/24",
      "node:node2.lab.test"
    ],
    "until": "2199-03-01T17:00:00Z",
    "recipient": "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p",
    "suspended": [],
    "on": [],
    "node_count": 2,
    "unlocks": true
  },
  {
    "name": "bob",
    "permission": "read",
    "not_after": "2026-11-22T13:00:00Z",
    "digest": "81b637d8fcd2c6da6359e6963113a1170de795e4b725b84d1e0b4cfd9ec58ce9",
    "changed": "2026-11-22T12:00:06Z",
    "ssh": [],
    "from": [],
    "until": null,
    "recipient": "",
    "suspended": [],
    "on": [],
    "node_count": null,
    "unlocks": false
  }
]
`

const adminShown = `Administrator: alice
Access expires: 2199-03-01 18:00:00 +0100
SSH keys:
  - SHA256:T09IlCPrEgJOzm0mw4116ao6FwUmx2l6z/9EINBMwyg (ssh-ed25519)
May log in from: 192.0.2.0/24,node:node2.lab.test
Scope: all
Nodes: 2
Certificate: none
Recipient key: age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
Changed: 2026-11-22 13:00:07 +0100
Administrator: bob
Access expires: never
SSH keys: []
Certificate:
  permission: read
  expires: 2026-11-22 14:00:00 +0100
  digest: 81b637d8fcd2c6da6359e6963113a1170de795e4b725b84d1e0b4cfd9ec58ce9
Recipient key: none
Changed: 2026-11-22 13:00:06 +0100
`

// TestReleasedAdmin: with --csr alone, and below the feature level of people, the commands
// make the released calls, which need no job.
func TestReleasedAdmin(t *testing.T) {
	m := rapiMaster(t, 2)
	cert := state.RAPIAdminChange{Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: statetest.Epoch.Add(time.Hour)}
	m.b.Do(state.KindRAPIAdmin, cert)
	file, _ := keyPair(t)
	m.fail(ExitFailed, "it needs feature level 4", Cluster, "admin", "add", "alice", "--ssh-key", file+".pub")
	if r := m.run(Cluster, "admin", "remove", "bob"); r != (result{}) {
		t.Errorf("remove: %+v", r)
	}
	s, err := m.b.State()
	if err != nil || len(s.RAPI.Admins) > 0 || len(s.Jobs) > 0 {
		t.Errorf("left: %+v, %d jobs, %v", s.RAPI.Admins, len(s.Jobs), err)
	}
	m.fail(ExitFailed, "there is no administrator bob", Cluster, "admin", "remove", "bob")
}
