package host

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/internal/paths"
	"rolekey/tests/harness/suite"
)

const (
	testCluster = "cluster.example.com"
	testUUID    = "6a0e7c1e-0000-4000-8000-000000000001"
)

// fakeSystemctl notes its calls, and keeps a file for each enabled unit.
const fakeSystemctl = `#!/bin/sh
cd "${0%/*}/.." && echo "$*" >>systemctl.log
case $1 in
enable) shift 3; touch "$@" ;;
disable) shift 3; rm -f "$@" ;;
show) [ ! -e "$3" ] || printf 'UnitFileState=enabled\nActiveState=active\n' ;;
esac
`

// testMachine is the master of a Ganeti below a root of its own. Its name is localhost.
type testMachine struct {
	*Local
	t *testing.T
}

func newMachine(t *testing.T) testMachine {
	t.Helper()
	suite.RequirePrograms(t, "ssh")
	m := testMachine{NewLocal(paths.Layout{Root: t.TempDir()}), t}
	m.write("/proc/sys/kernel/hostname", "localhost\n")
	m.write("/var/lib/ganeti/ssconf_master_node", "localhost\n")
	m.write("/var/lib/ganeti/ssconf_cluster_name", testCluster+"\n")
	m.write("/var/lib/ganeti/ssconf_node_primary_ips", "localhost 127.0.0.1\nnode2.example.com 192.0.2.2\n")
	m.write("/var/lib/ganeti/ssconf_node_secondary_ips", "localhost 127.0.0.1\nnode2.example.com 198.51.100.2\n")
	m.write("/etc/ganeti/share/ganeti/_constants.py", "RELEASE_VERSION = \"3.0.2\"\n")
	m.write("/etc/ssh/ssh_config", "Include "+m.layout.In("/etc/ssh/ssh_config.d/*.conf")+"\n")
	m.writeScript("/bin/systemctl", fakeSystemctl)
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got error %v, want %q", err, want)
	}
}

func (m testMachine) write(path, text string) {
	m.t.Helper()
	must(m.t, os.MkdirAll(filepath.Dir(m.layout.In(path)), 0o700))
	must(m.t, os.WriteFile(m.layout.In(path), []byte(text), 0o600))
}

// writeScript has another process write the file. One that this process had open for writing could be
// inherited by a starting child, and then could not be executed.
func (m testMachine) writeScript(path, text string) {
	m.t.Helper()
	m.write(path+".source", text)
	must(m.t, exec.Command("install", "-m", "755", m.layout.In(path+".source"), m.layout.In(path)).Run())
}

// read returns "" for a missing file.
func (m testMachine) read(path string) string {
	m.t.Helper()
	text, err := readOptional(m.layout.In(path))
	must(m.t, err)
	return string(text)
}

func (m testMachine) exists(path string) bool {
	_, err := os.Lstat(m.layout.In(path))
	return err == nil
}

func (m testMachine) expectFile(path, want string) {
	m.t.Helper()
	if got := m.read(path); got != want {
		m.t.Fatalf("%s has\n%q, want\n%q", path, got, want)
	}
}

// makeKey returns the line of the public key.
func (m testMachine) makeKey(path, keyType string) string {
	m.t.Helper()
	must(m.t, os.MkdirAll(filepath.Dir(m.layout.In(path)), 0o700))
	line, err := ensureKeyPair(m.t.Context(), m.layout.In(path), keyType, map[string]int{"rsa": 2048, "ecdsa": 256, "ed25519": 256}[keyType])
	must(m.t, err)
	return line
}

func (m testMachine) saveRoster(nodes ...candmap.RosterNode) {
	m.t.Helper()
	roster, err := candmaptest.BuildRoster(nodes, nil)
	must(m.t, err)
	store, err := candmap.NewFileStore(m.layout.MapDir())
	must(m.t, err)
	must(m.t, store.SaveRoster(roster.Hash(), roster.Docs()))
}

func (m testMachine) writeConfig(modifySSHSetup bool) {
	m.write("/var/lib/ganeti/config.data", fmt.Sprintf(`{"serial_no": 1, "cluster": {"uuid": %[1]q, "cluster_name": %[2]q,
		"master_node": %[1]q, "modify_ssh_setup": %[3]t, "ssh_key_type": "rsa", "ssh_key_bits": 2048},
		"nodes": {%[1]q: {"name": "localhost", "primary_ip": "127.0.0.1", "master_candidate": true, "master_capable": true,
		"offline": false, "drained": false}}}`, testUUID, testCluster, modifySSHSetup))
}

func showJSON[T any](v T) string {
	text, _ := json.Marshal(v)
	return string(text)
}
