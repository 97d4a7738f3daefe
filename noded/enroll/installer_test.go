package enroll

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// noMasterd has the files that a test gives it, and founds nothing.
type noMasterd struct{ files []string }

func (noMasterd) Running(context.Context) error { return nil }
func (m noMasterd) Present() ([]string, error)  { return m.files, nil }
func (noMasterd) Bootstrap(context.Context, rpc.BootstrapRequest) (r rpc.BootstrapReply, err error) {
	return r, errFounding
}

func (noMasterd) Refound(context.Context, rpc.RefoundRequest) (r rpc.RefoundReply, err error) {
	return r, errFounding
}

var errFounding = errors.New("masterd founds nothing")

func newInstaller(t *testing.T, m noMasterd) *Installer {
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.NodeDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	return New(Config{
		Paths: at, Addresses: []netip.Addr{ct.Addr(1)}, Ports: cluster.DefaultPorts, Now: time.Now, Clocks: candmap.SystemClocks, Log: zap.NewNop(), Masterd: m,
		World: World{
			Listen: rpc.Listen, Addresses: func() ([]netip.Addr, error) { return []netip.Addr{ct.Addr(1)}, nil },
			SSHD: func(context.Context) (uint16, []cluster.SSHKey, error) { return 22, nil, errors.New("no keys") },
		},
		Member: func(*identity.Identity) string { return "noded status" }, Step: func(string) error { return nil },
	})
}

func request() rpc.InitRequest {
	return rpc.InitRequest{Cluster: "cluster.example", Node: "node1.example", NoRecoveryKey: true}
}

// TestG7InterruptedInit: an init that failed is remembered with its cluster, keeps
// other entries from beginning, and is given up by Erase.
func TestG7InterruptedInit(t *testing.T) {
	i := newInstaller(t, noMasterd{})
	first, completed, err := i.beginInit(t.Context(), request())
	if err != nil || completed {
		t.Fatal(completed, err)
	}
	if _, _, err := i.bootstrapCluster(t.Context(), first, &first.Init); !errors.Is(err, errFounding) {
		t.Errorf("founded by nobody: %v", err)
	}
	again, completed, err := i.beginInit(t.Context(), request())
	if err != nil || !completed || again.Cluster != first.Cluster || again.Node != first.Node {
		t.Errorf("the second run has another cluster: %v, %v", completed, err)
	}
	if state, problem := i.Interrupted(); state != "initializing" || problem == "" {
		t.Errorf("state %q, %q", state, problem)
	}
	if err := i.refuseOtherInterrupted(i.joinDir()); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("a join begins beside an init: %v", err)
	}
	if err := i.Erase(); err != nil {
		t.Fatal(err)
	}
	if state, _ := i.Interrupted(); state != "" {
		t.Errorf("state %q after Erase", state)
	}
}

// TestG7OldCandidateFiles: a new cluster would endanger what masterd has of an
// old one.
func TestG7OldCandidateFiles(t *testing.T) {
	i := newInstaller(t, noMasterd{files: []string{"raft.db"}})
	if _, _, err := i.beginInit(t.Context(), request()); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("an init begins: %v", err)
	}
	if state, _ := i.Interrupted(); state != "" {
		t.Errorf("state %q", state)
	}
}

// TestErase removes the node folder with all in it, and spares its neighbours.
func TestErase(t *testing.T) {
	i := newInstaller(t, noMasterd{})
	at := i.cfg.Paths
	id := identity.Identity{Cluster: ct.Cluster, Node: ct.NodeID(1), Incarnation: 1, Name: ct.Name(1), Addresses: []netip.Addr{ct.Addr(1)}, Ports: cluster.DefaultPorts}
	if err := id.Write(at.NodeDir()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := identity.Prepare(at.NodeDir()); err != nil {
		t.Fatal(err)
	}
	neighbour := filepath.Join(at.StateDir(), "recovery.age")
	for _, path := range []string{filepath.Join(at.NodeDir(), GossipFile), neighbour} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := i.mayEnter(); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("a node may enter again: %v", err)
	}
	for range 2 { // what is gone is gone
		if err := i.Erase(); err != nil {
			t.Fatal(err)
		}
	}
	if atomicfile.Exists(at.NodeDir()) || !atomicfile.Exists(neighbour) {
		t.Error("the node directory is left, or more is gone")
	}
	if err := i.mayEnter(); err != nil {
		t.Error(err)
	}
}
