package cli

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tools/internal/cli/clitest"
)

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
	mixed := master(t, 2)
	mixed.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
	if op := mixed.submitAdmin("add", "alice", "--ssh-key", line+" alice@laptop"); strings.Contains(op, "comments") {
		t.Errorf("a master of 0.2.0 would refuse %s", op)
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

func TestNamesInPaths(t *testing.T) {
	m := peopleMaster(t)
	m.addCertificate("alice")
	file, _ := clitest.WriteKeyPair(t)
	csr, _ := clitest.MakeCSR(t)
	const rule = "letters, digits and . _ @ + -"
	for _, name := range []string{"", ".", "..", "a/b", "alice/access"} {
		m.fail(ExitFailed, rule, Cluster, "admin", "add", name, "--ssh-key", file+".pub")
		m.fail(ExitFailed, rule, Cluster, "admin", "add", name, "--csr", m.file("csr", string(csr)))
		m.fail(ExitFailed, rule, Cluster, "admin", "remove", name)
		m.fail(ExitFailed, "without /", Cluster, "rapi-user", "remove", name)
	}
	for _, name := range []string{"", "..", "node2/tags"} {
		m.fail(ExitFailed, "name", Node, "remove", name)
		m.fail(ExitFailed, "name", Node, "list-tags", name)
	}
	m.fail(ExitFailed, "differs only in case", Cluster, "admin", "add", "Alice", "--csr", m.file("csr", string(csr)))
	if s, err := m.b.State(); err != nil || len(s.Jobs) > 0 {
		t.Errorf("a job was submitted: %v", err)
	}
}

// TestDryRunWithoutAJob: changes that need no job are not made in a dry run either.
func TestDryRunWithoutAJob(t *testing.T) {
	old := rapiMaster(t, 2)
	old.addCertificate("bob")
	old.want(Cluster, "admin", "remove", "bob", "--dry-run")
	old.want(Cluster, "admin", "show", "bob")
	old.fail(ExitFailed, "no administrator eve", Cluster, "admin", "remove", "eve", "--dry-run")

	m := peopleMaster(t)
	cert, key := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	file := m.file("rapi.pem", string(cert)+string(key))
	m.want(Cluster, "renew-crypto", "--rapi-certificate", file, "--dry-run")
	if s, err := m.b.State(); err != nil || len(s.RAPI.Cert) > 0 {
		t.Errorf("the certificate is installed: %v", err)
	}
	m.b.Fail(nil, os.ErrInvalid)
	if r := m.run(Cluster, "renew-crypto", "--rapi-certificate", file, "--dry-run"); r.code == ExitOK {
		t.Errorf("the master would refuse: %+v", r)
	}
}

func TestAdminFoundJudgesOptions(t *testing.T) {
	m := foundCluster(t)
	refusing := func(use string, first bool) rpc.RootKey {
		return rpc.RootKey{Key: statetest.SSHKey(1, use), File: "/k", Line: 1, Comment: use + "@desk", Options: []string{"restrict", "command"}, Refuses: true, First: first}
	}
	m.b.Found[statetest.ID(1)] = rpc.RootKeysReply{Keys: []rpc.RootKey{refusing("bob", true), refusing("carol", false), refusing("Bob", false)}}
	m.b.Found[statetest.ID(2)] = rpc.RootKeysReply{}
	out := m.want(Cluster, "admin", "found")
	for _, want := range []string{"bob, an administrator, who gets no shell", "the lines give no access", "admin add carol ", "admin modify bob "} {
		if !strings.Contains(out, want) || strings.Contains(out, "cannot be") {
			t.Errorf("want %q in\n%s", want, out)
		}
	}
}
