package sshfiles

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func askToDisable(k cluster.SSHKey) *rpc.DisableLinesRequest {
	return &rpc.DisableLinesRequest{Keys: []string{sshkeys.Fingerprint(k)}}
}

// wantDisabled sends a request, whose lines have to be skipped for reasons with these words; "" stands for
// a line that is not skipped.
func (m *machine) wantDisabled(v *candmap.View, q *rpc.DisableLinesRequest, reasons ...string) {
	m.t.Helper()
	got, err := m.DisableLines(m.t.Context(), v, q)
	if err != nil || len(got.Lines) != len(reasons) {
		m.t.Fatalf("%+v, %v; want %q", got, err, reasons)
	}
	for i, l := range got.Lines {
		if !strings.Contains(l.Skipped, reasons[i]) || reasons[i] == "" && l.Skipped != "" {
			m.t.Errorf("line %d: skipped %q, want %q", l.Line, l.Skipped, reasons[i])
		}
	}
}

func TestDisableLines(t *testing.T) {
	m := newMachine(t)
	log := filepath.Join(t.TempDir(), "audit.log")
	m.cfg.Audit = audit.New(audit.Config{Path: log, Daemon: "noded", Now: m.cfg.Now})
	stop := m.cfg.Audit.Start(t.Context(), "v")
	m.Files = New(m.cfg)
	key, q := keyLine(bob.SSH[0]), askToDisable(bob.SSH[0])
	lines := []string{" " + key + " bob\r\n", `command="backup" ` + key + "\n", `expiry-time="20200101" ` + key + "\n", "# x\n", "cert-authority " + key}
	v := m.follow(alice, bob)
	before := m.read(m.keys) + strings.Join(lines, "")
	m.write(m.keys, before)
	m.must(os.Chmod(m.keys, 0o640))
	m.wantDisabled(v, &rpc.DisableLinesRequest{Keys: q.Keys, DryRun: true}, "", "command=", "")
	m.wantDisabled(v, q, stillListed, stillListed, stillListed)
	if m.read(m.keys) != before {
		t.Fatalf("changed too early:\n%s", m.read(m.keys))
	}
	v = m.follow(alice)
	m.Files = New(m.cfg)
	m.wantDisabled(v, q, "", "command=", "")
	m.wantDisabled(v, q, "command=")
	m.follow(alice)
	want := "\n" + sshkeys.DisabledPrefix + strings.Join(lines[:4], "") + sshkeys.DisabledPrefix + lines[4]
	if info, err := os.Stat(m.keys); err != nil || info.Mode() != 0o640 || !strings.HasSuffix(m.read(m.keys), want) {
		t.Errorf("%v, %v:\n%s", info, err, m.read(m.keys))
	}
	stop()
	if text := m.read(log); strings.Count(text, string(audit.KeyLineDisabled)) != 2 || !strings.Contains(text, q.Keys[0]) {
		t.Errorf("audit log:\n%s", text)
	}
}

// TestG8OnlyRevokedKeysAreDisabled: a master cannot use the call against the keys of the site or of
// nodes, nor with a map of its own making.
func TestG8OnlyRevokedKeysAreDisabled(t *testing.T) {
	m, own, node := newMachine(t), ct.SSHKey("own", 1), ct.Candidate(2, true).SSH[0]
	m.follow(alice)
	m.write(m.keys, m.read(m.keys)+keyLine(own)+"\n"+keyLine(node)+"\n"+keyLine(bob.SSH[0])+"\n")
	first := ct.Map(1)
	ct.SetPeople(first, alice, bob)
	second, honest := ct.Next(first), ct.Seal(first).Payload
	ct.SetPeople(second, alice)
	ct.SetPeople(first, candmap.Person{Name: "own", SSH: []cluster.SSHKey{own}})
	v := &candmap.View{Map: ct.Verified(second, 1)}
	for _, k := range []cluster.SSHKey{own, node, bob.SSH[0]} {
		q := askToDisable(k)
		q.Maps = [][]byte{ct.Seal(first).Payload}
		m.wantDisabled(v, q, notRevoked)
	}
	if strings.Contains(m.read(m.keys), sshkeys.DisabledPrefix) {
		t.Fatalf("authorized_keys has\n%s", m.read(m.keys))
	}
	q := askToDisable(bob.SSH[0]) // the node joined after bob had gone
	q.Maps = [][]byte{honest}
	m.wantDisabled(v, q, "")
}

func TestLastKeyIsNotDisabled(t *testing.T) {
	other := keyLine(ct.SSHKey("own", 1)) + "\n"
	for line, reason := range map[string]string{
		"": lastKey, other: "", `command="backup" ` + other: lastKey, `expiry-time="20200101" ` + other: lastKey, `command="false" ` + other + other: lastKey,
		other + `command="false" ` + other: "",
		keyLine(alice.SSH[0]) + "\n":       lastKey, // revoked, too
	} {
		m := newMachine(t)
		m.follow(alice, bob)
		v := m.follow()
		m.write(m.keys, m.read(m.keys)+line+keyLine(bob.SSH[0])+"\n")
		m.wantDisabled(v, askToDisable(bob.SSH[0]), reason)
	}
}

func TestLinkedAndSharedFilesAreNotChanged(t *testing.T) {
	for reason, link := range map[string]func(old, name string) error{
		"symbolic link": os.Symlink,
		"hard links":    os.Link,
		"is shared": func(old, name string) error {
			return errors.Join(os.Rename(old, name), os.WriteFile(presenceFile{name, ct.Cluster, ct.NodeID(2)}.path(), nil, 0o600))
		},
	} {
		m, line := newMachine(t), keyLine(bob.SSH[0])+"\n"
		m.write(m.conf, "authorizedkeysfile .ssh/a .ssh/b\nstrictmodes yes\n")
		m.follow(alice, bob)
		old, name := filepath.Join(m.cfg.Paths.Root, "keys"), filepath.Join(filepath.Dir(m.keys), "b")
		m.write(old, line)
		m.must(link(old, name))
		m.wantDisabled(m.follow(alice), askToDisable(bob.SSH[0]), reason)
		if found := m.RootKeys(t.Context()); m.read(name) != line || !strings.Contains(found.Keys[0].Skipped, reason) {
			t.Errorf("%s: %+v\n%s", reason, found, m.read(name))
		}
	}
}
