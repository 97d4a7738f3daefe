package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/sshkeys"
	"rolekey/tools/cli/clitest"
)

//testsum:norace each command does one thing at a time, and the story runs them with the detector

// peopleMaster is a master whose cluster can have administrators with SSH keys.
func peopleMaster(t *testing.T) *machine {
	t.Helper()
	m := master(t, 2)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	return m
}

func TestAdminAdd(t *testing.T) {
	m := peopleMaster(t)
	file, _ := clitest.WriteKeyPair(t)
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

// TestAdminCommands: what the commands print, and what they ask for.
func TestAdminCommands(t *testing.T) {
	m := peopleMaster(t)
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
	if r.code != ExitPending || r.out != "" || !strings.Contains(r.err, "node2.lab.test: RPC trust expires: no bound; SSH trust expires: 2026") {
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
    "changed": "2026-11-22T12:00:08Z",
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
    "changed": "2026-11-22T12:00:07Z",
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
Changed: 2026-11-22 13:00:08 +0100
Administrator: bob
Access expires: never
SSH keys: []
Certificate:
  permission: read
  expires: 2026-11-22 14:00:00 +0100
  digest: 81b637d8fcd2c6da6359e6963113a1170de795e4b725b84d1e0b4cfd9ec58ce9
Recipient key: none
Changed: 2026-11-22 13:00:07 +0100
`

func TestAdminCarriesKeyOptions(t *testing.T) {
	token := cluster.SSHKey{Type: ssh.KeyAlgoSKED25519, Blob: ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})}
	plain := token.Type + " " + base64.StdEncoding.EncodeToString(token.Blob)
	add := []string{"admin", "add", "alice", "--ssh-key", "verify-required " + plain}

	m := master(t, 2)
	if r := m.run(Cluster, append(add, "--ssh-key", plain)...); r.code != ExitFailed || !strings.Contains(r.err, "with different options") {
		t.Errorf("twice: %+v", r)
	}
	var sent string
	m.b.OnSubmit = func(id int64, op map[string]any) {
		u := succeeds(`[]`)
		u.ID, sent = id, fmt.Sprint(op["options"])
		m.b.Do(state.KindJobUpdate, u)
	}
	if m.want(Cluster, add...); sent != "map["+token.Fingerprint()+":map[verify_required:true]]" {
		t.Errorf("sent: %s", sent)
	}
	alice := state.Admin{Name: "alice", SSH: []cluster.SSHKey{token}, Options: cluster.OptionsByKey{}.With(token, cluster.KeyOptions{VerifyRequired: true})}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &alice})
	if out := m.want(Cluster, "admin", "show", "alice"); !strings.Contains(out, "openssh.com, verify-required)") {
		t.Error(out)
	}
}

// submitAdmin runs gnt-cluster admin, and returns the operation that it submits.
func (m *machine) submitAdmin(args ...string) string {
	m.t.Helper()
	var op []byte
	m.b.OnSubmit = func(id int64, got map[string]any) {
		op, _ = json.Marshal(got)
		u := succeeds(`[]`)
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	m.want(Cluster, append([]string{"admin"}, args...)...)
	return string(op)
}

func (m *machine) addCertificate(name string) {
	m.b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: name, Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte(name)), NotAfter: statetest.Epoch.Add(time.Hour)})
}

func TestNamesOfAKey(t *testing.T) {
	m := peopleMaster(t)
	file, key := clitest.WriteKeyPair(t)
	line, public := clitest.FormatPublicKey(t, key)
	sha, md5 := sshkeys.Fingerprint(key), ssh.FingerprintLegacyMD5(public)
	for arg, want := range map[string]string{
		file + ".pub": sha, "@" + file + ".pub": sha, line: sha, "no-pty " + line: sha, sha: sha, sha[len("SHA256:"):]: sha,
		sha + " (ssh-ed25519) alice@laptop": sha, md5: "MD5:" + md5, "all": "all",
	} {
		if op := m.submitAdmin("modify", "alice", "--remove-ssh-key", arg); !strings.Contains(op, `"remove_ssh":["`+want+`"]`) {
			t.Errorf("%s: %s", arg, op)
		}
	}
	m.fail(ExitFailed, "takes a fingerprint, a public key, its file, or all", Cluster, "admin", "modify", "alice", "--remove-ssh-key", "laptop")
}

func TestKeyComments(t *testing.T) {
	_, key := clitest.WriteKeyPair(t)
	line, _ := clitest.FormatPublicKey(t, key)
	m, fingerprint := peopleMaster(t), sshkeys.Fingerprint(key)
	if op := m.submitAdmin("add", "alice", "--ssh-key", line+" alice@\x1blaptop"); !strings.Contains(op, `"comments":{"`+fingerprint+`":"alice@ laptop"}`) {
		t.Errorf("operation: %s", op)
	}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{key}, Comments: map[string]string{fingerprint: "alice@laptop"}}})
	if out := m.want(Cluster, "admin", "show", "alice"); !strings.Contains(out, fingerprint+" (ssh-ed25519) alice@laptop\n") {
		t.Errorf("admin show:\n%s", out)
	}
}

// TestNewCertificateKeepsPermission: admin modify changes only what is given.
func TestNewCertificateKeepsPermission(t *testing.T) {
	m := peopleMaster(t)
	m.addCertificate("bob")
	csr, _ := clitest.MakeCSR(t)
	file := m.file("csr", string(csr))
	if op := m.submitAdmin("modify", "bob", "--csr", file); !strings.Contains(op, `"permission":"read"`) {
		t.Errorf("operation: %s", op)
	}
	if op := m.submitAdmin("modify", "bob", "--csr", file, "--permission", "admin"); !strings.Contains(op, `"permission":"admin"`) {
		t.Errorf("operation: %s", op)
	}
}
