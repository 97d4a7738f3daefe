// Package bootstraptest provides helpers with which tests bootstrap a single-node cluster.
package bootstraptest

import (
	"net/netip"
	"os"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/bootstrap"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/masterd/vault"
	"rolekey/pki"
	"rolekey/rpc"
)

// Layout returns a file layout below a new temporary directory, with an empty state directory.
func Layout(t *testing.T) paths.Layout {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.StateDir(), 0o755); err != nil {
		t.Fatal(err)
	}
	return at
}

// CSR returns a certificate signing request for a new key. The private key is discarded.
func CSR(t *testing.T) []byte {
	t.Helper()
	key, err := pki.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		t.Fatal(err)
	}
	return csr
}

// Request returns a request to bootstrap the test cluster "lab.test", with statetest's node 1 as its
// only node.
func Request(t *testing.T) *rpc.BootstrapRequest {
	t.Helper()
	p := state.DefaultParams
	return &rpc.BootstrapRequest{
		Cluster: statetest.ID(0xc1), Node: statetest.ID(1), Ports: cluster.DefaultPorts,
		Init: rpc.InitRequest{
			Cluster: "lab.test", Node: statetest.Name(1), Addresses: []netip.Addr{statetest.Addr(1)}, NoRecoveryKey: true,
			CandidatePoolSize: p.CandidatePoolSize, LeaseSeconds: p.LeaseSeconds, SSHLeaseSeconds: p.SSHLeaseSeconds,
			Policy: p.Policy, SSHReach: p.SSHReach, SSHSetup: true,
		},
		Server: CSR(t), Identity: CSR(t), HostKeys: []cluster.SSHKey{statetest.SSHKey(1, "host")},
		SSH: []cluster.SSHKey{statetest.SSHKey(1, "root")}, Now: time.Now(),
	}
}

// View bootstraps the test cluster that Request describes, and returns the view of that cluster which
// noded would report to masterd.
func View(t *testing.T, at paths.Layout) *rpc.LocalViewReply {
	t.Helper()
	return CreateCluster(t, at, Request(t))
}

// CreateCluster bootstraps the cluster that r describes, and returns the view of that cluster
// which noded would report to masterd.
func CreateCluster(t *testing.T, at paths.Layout, r *rpc.BootstrapRequest) *rpc.LocalViewReply {
	t.Helper()
	reply, err := bootstrap.Run(at, vault.New(vault.LockConfig{Paths: at}), r)
	if err != nil {
		t.Fatal(err)
	}
	return &rpc.LocalViewReply{
		Cluster: r.Cluster, Node: r.Node, Incarnation: 1, Addresses: r.Init.Addresses, Ports: r.Ports,
		CA: reply.CA, Map: reply.Map, Docs: reply.Docs,
	}
}
