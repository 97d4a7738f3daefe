package host

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"rolekey/candmap/candmaptest"
	"rolekey/noded/identity"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

const (
	authorizedPath = "/root/.ssh/authorized_keys"
	retiredPath    = "/var/lib/rolekey/ganeti/retired_keys"
)

var keyA, keyB, keyC = ganetitest.MakeKey("a"), ganetitest.MakeKey("b"), ganetitest.MakeKey("c")

func listFingerprints(keys ...string) (fingerprints []string) {
	for _, k := range keys {
		fingerprints = append(fingerprints, ganetitest.DescribeLine(k).Fingerprint)
	}
	return fingerprints
}

// joinCluster returns a block of the cluster with one key.
func (m testMachine) joinCluster(key string) string {
	n := candmaptest.RosterNode(1)
	id := identity.Identity{Format: 1, Cluster: candmaptest.Cluster, Node: n.UUID, Incarnation: 1, Name: n.Name, Addresses: n.Addresses, Ports: n.Ports}
	must(m.t, errors.Join(os.MkdirAll(m.layout.NodeDir(), 0o700), id.Write(m.layout.NodeDir())))
	return "# BEGIN ROLEKEY " + id.Cluster.String() + "\n" + key + " rolekey:person:ann\n# END ROLEKEY " + id.Cluster.String() + "\n"
}

func TestRetireKeys(t *testing.T) {
	m := newMachine(t)
	block := m.joinCluster(keyA)
	stays := []string{block, "# " + keyA + "\r\n\n", "\xff no key\n", keyC + " " + keyA + "\n"}
	goes := []string{keyA + " root@node1\n", "  from=\"192.0.2.1\",command=\"a b\"\t" + strings.Replace(keyA, " ", " \t", 1) + "\r\n", keyB}
	m.write(authorizedPath, stays[0]+goes[0]+stays[1]+goes[1]+stays[2]+stays[3]+goes[2])
	m.write(authorizedPath+"2", goes[0])
	must(t, os.Chmod(m.layout.In(authorizedPath), 0o640))
	for range 2 {
		must(t, m.RetireKeys(t.Context(), listFingerprints(keyA, keyB)))
		m.expectFile(authorizedPath, strings.Join(stays, ""))
		m.expectFile(authorizedPath+"2", "")
		m.expectFile(retiredPath, strings.Join(goes, "")+"\n")
	}
	f, err := m.Inspect(t.Context())
	if err != nil || len(f.Authorized) != 1 || f.Authorized[0].Fingerprint != listFingerprints(keyC)[0] || len(f.Retired) != 4 || !f.Retired[1].HasOptions {
		t.Errorf("facts: %+v, %v", f, err)
	}
	if info, err := os.Stat(m.layout.In(authorizedPath)); err != nil || info.Mode() != 0o640 {
		t.Errorf("mode: %v, %v", info, err)
	}
}

func TestUnsavedLinesStay(t *testing.T) {
	m := newMachine(t)
	m.write(authorizedPath, keyA+"\n")
	m.write(retiredPath+"/in the way", "")
	expectError(t, m.RetireKeys(t.Context(), listFingerprints(keyA)), "retired_keys")
	m.expectFile(authorizedPath, keyA+"\n")
}

func TestRestoreKeys(t *testing.T) {
	m := newMachine(t)
	before := m.joinCluster(keyA) + "no-pty " + keyB + "\n" + keyC + " a person"
	m.write(authorizedPath, before)
	m.write("/var/lib/ganeti/known_hosts", "old\n")
	known, owner := m.inGaneti("known_hosts"), os.Geteuid()
	if owner == 0 && os.Chown(known, 123, 123) == nil {
		owner = 123
	}
	must(t, os.Chmod(known, 0o640))
	r := ganeti.Restoration{
		Listed: map[string]string{"2": keyB + " root@b", "1": keyA + " root@a"}, KnownHosts: []string{testCluster + " " + keyC},
		Authorize: []string{keyA + " root@a", keyB + " root@b", keyC, keyA},
	}
	for range 2 {
		must(t, m.RestoreKeys(t.Context(), r))
		m.expectFile(authorizedPath, before+"\n"+keyA+" root@a\n"+keyB+" root@b\n")
		m.expectFile("/var/lib/ganeti/known_hosts", r.KnownHosts[0]+"\nold\n")
	}
	if f, err := m.Inspect(t.Context()); err != nil || showJSON(f.Listed) != showJSON(r.Listed) || !slices.Equal(f.ListedKeys, listFingerprints(keyA, keyB)) || !f.OffersOwnKey {
		t.Errorf("facts: %+v, %v", f, err)
	}
	if info, err := os.Stat(known); err != nil || info.Mode() != 0o640 || int(info.Sys().(*syscall.Stat_t).Uid) != owner {
		t.Errorf("known_hosts: %+v, %v", info, err)
	}
}

func TestRestoreRefusesOtherText(t *testing.T) {
	m := newMachine(t)
	known := []string{testCluster + " " + keyC}
	for _, r := range []ganeti.Restoration{
		{Authorize: []string{keyA}},
		{KnownHosts: known, Authorize: []string{keyA + "\n# x"}},
		{KnownHosts: known, Authorize: []string{`command="x" ` + keyA}},
		{KnownHosts: known, Listed: map[string]string{"a\nb": keyA}},
		{KnownHosts: []string{keyA}},
	} {
		if err := m.RestoreKeys(t.Context(), r); err == nil || m.exists(authorizedPath) || m.exists(offerFile) {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

func TestOwnKeys(t *testing.T) {
	m := newMachine(t)
	made := " " + findAccount() + "@node1\n"
	m.write("/root/.ssh/id_rsa.pub", keyA+made)
	m.write("/root/.ssh/id_rsa.pub.backup-2024-01-02_03_04_05.abc", keyB+made)
	m.write("/root/.ssh/id_rsa.pub.backup-2020-01-02_03_04_05.abc", keyC+" a-person@laptop\n")
	m.write("/root/.ssh/id_ed25519.pub", keyC+made)
	if got := m.listOwnKeys(); !slices.Equal(got, listFingerprints(keyA, keyB)) {
		t.Errorf("got %v", got)
	}
}
