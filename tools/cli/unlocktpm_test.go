package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/input/recipients"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/keys"
)

// TestEnrollFromWorkstation: a node that fails stops no other, and silence is no success.
func TestEnrollFromWorkstation(t *testing.T) {
	const ssh = `#!/bin/sh
[ "$4" = "rolekey cluster unlock --enroll-tpm" ] || exit 1
case $3 in
root@node1) echo "this machine has no TPM" >&2; exit 1 ;;
root@node2) echo Welcome; echo enrolled ;;
esac
`
	if err := os.WriteFile(filepath.Join(withSSH(t), "ssh"), []byte(ssh), 0o700); err != nil {
		t.Fatal(err)
	}
	m := newMachine(t)
	r := m.run(Cluster, "unlock", "--enroll-tpm", "node1", "node2", "node3")
	if r.code != ExitFailed || r.out != "node2: enrolled\n" || !strings.Contains(r.err, "node1: this machine has no TPM") || !strings.Contains(r.err, "2 of 3 node(s) could not be enrolled") {
		t.Errorf("%+v", r)
	}
	for _, args := range [][]string{{"-"}, {"--sealed", "alice"}, {"node1", "--identity", "x"}, {"node1", "--as", "bob"}} {
		if r := m.run(Cluster, append([]string{"unlock", "--enroll-tpm"}, args...)...); r.code != ExitFailed || !strings.Contains(r.err, "usage: ") {
			t.Errorf("%q: %+v", args, r)
		}
	}
}

// TestLockKeyIsReadWhole: a key is accepted as people copy it from paper, or the error says why not.
func TestLockKeyIsReadWhole(t *testing.T) {
	file, alice := person(t)
	m := newMachine(t)
	m.lockedNode(rpc.LockRecipient{Name: "alice", Key: alice.Text})
	sealed := m.want(Cluster, "unlock", "--sealed", "alice")
	identity, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := recipients.Decrypt([]byte(sealed), identity, nil)
	if err != nil {
		t.Fatal(err)
	}
	key := string(secret.Reveal())
	typo := key[:17] + map[bool]string{true: "b", false: "a"}[key[17] == 'a'] + key[18:]
	for in, want := range map[string]string{
		strings.ToUpper(key):                              "",
		key[:40] + "\r\n" + key[40:] + "\r\n":             "",
		key + strings.Repeat("\n", keys.MaxLockKey) + "x": "larger than 4096 bytes",
		key[:len(key)-2]:                                  "too short by 2 character(s)",
		key + "7":                                         "too long by 1 character(s)",
		key[:17] + "u" + key[18:]:                         "character 9 after",
		typo:                                              "the checksum is not",
		sealed:                                            "still encrypted",
		strings.ToLower(string(identity)):                 "it is a private key",
	} {
		var problems strings.Builder
		code := m.runAs(func(a *app) { a.run.In = strings.NewReader(in) }, io.Discard, &problems, Cluster, "unlock", "-")
		if said := problems.String(); (code == ExitOK) != (want == "") || !strings.Contains(said, want) || strings.Contains(said, key[20:30]) {
			t.Errorf("want %q, got %d, %s", want, code, said)
		}
	}
}
