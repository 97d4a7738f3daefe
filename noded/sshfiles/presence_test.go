package sshfiles

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// share returns another node of the cluster that has the same key file and clock.
func (m *machine) share() *machine {
	other := *m
	other.cfg.Node, other.cfg.Paths.Root = ct.NodeID(2), m.t.TempDir()
	m.must(os.MkdirAll(other.cfg.Paths.NodeDir(), 0o700))
	other.Files = New(other.cfg)
	return &other
}

func (m *machine) wantSharedWith(nodes ...cluster.NodeID) {
	m.t.Helper()
	var got []cluster.NodeID
	for _, s := range m.RootKeys(m.t.Context()).Shared {
		got = append(got, s.Nodes...)
	}
	if !slices.Equal(got, nodes) {
		m.t.Errorf("node %s shares with %v, want %v", m.cfg.Node, got, nodes)
	}
}

// TestSharedKeyFile: nodes see each other for as long as both run, and a mark that is left over goes.
func TestSharedKeyFile(t *testing.T) {
	one, now := newMachine(t), time.Now()
	one.cfg.Now = func() time.Time { return now }
	one.Files = New(one.cfg)
	two := one.share()
	pass := func(running ...*machine) {
		for end := now.Add(presenceLife + 2*presenceRenewal); now.Before(end); now = now.Add(25 * time.Second) {
			for _, m := range running {
				m.follow(alice)
			}
			if len(running) > 1 {
				one.wantSharedWith(two.cfg.Node)
				two.wantSharedWith(one.cfg.Node)
			}
		}
	}
	one.follow(alice)
	one.wantSharedWith()
	two.follow(alice)
	two.wantSharedWith() // a mark from before its time may be a copy
	pass(one, two)
	pass(one)
	one.wantSharedWith()
	two.follow(alice)
	one.wantSharedWith(two.cfg.Node)
	two.must(two.remove(t.Context()))
	one.wantSharedWith()
	one.must(one.remove(t.Context()))
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(one.keys), ".*")); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

// TestKeyFilesInOneFolder: nodes with files of their own share no keys.
func TestKeyFilesInOneFolder(t *testing.T) {
	m := newMachine(t)
	m.follow(alice)
	m.write(presenceFile{m.keys + "2", ct.Cluster, ct.NodeID(2)}.path(), "")
	m.write(presenceFile{m.keys, ct.NodeID(9), ct.NodeID(3)}.path(), "") // of another cluster
	m.wantSharedWith()
}

// TestNodesWriteOneFileAtOnce: neither takes the temporary file of the other.
func TestNodesWriteOneFileAtOnce(t *testing.T) {
	one := newMachine(t)
	one.follow(alice)
	temp := filepath.Join(filepath.Dir(one.keys), ".a."+ct.NodeID(2).String()+".rolekey-tmp")
	one.write(temp, "half")
	one.follow(alice, bob)
	one.read(temp)
	one.share().follow(alice, bob)
	if _, err := os.Lstat(temp); err == nil {
		t.Error("the node has not removed its own temporary file")
	}
}
