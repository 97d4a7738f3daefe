package rolekeys

import (
	"context"
	"crypto/tls"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/memnet"
)

func issueCertificate(t *testing.T, ca *pki.CA, kind pki.Kind, n int) *tls.Certificate {
	t.Helper()
	key, err := pki.GenerateKey()
	must(t, err)
	der, err := ca.Issue(pki.Request{Kind: kind, Node: ct.NodeID(n), Name: ct.Name(n), PublicKey: key.Public()}, time.Now())
	must(t, err)
	leaf, err := pki.ParseCertDER(der)
	must(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// connectMaster serves ServeDestroy on a network in memory, and returns the client of node 1.
func (w *world) connectMaster(t *testing.T) *rpc.Client {
	t.Helper()
	ca, err := pki.NewCA(ct.Cluster, "cluster.example", time.Now())
	must(t, err)
	roots, err := pki.NewRoots(ca.Cert)
	must(t, err)
	ofMaster := issueCertificate(t, ca, pki.KindCandidate, 1)
	ofNode := issueCertificate(t, ca, pki.KindServer, 2)

	node := ct.RosterNode(2)
	node.Server = []cluster.Digest{pki.PinOf(ofNode.Leaf)}
	roster, err := ct.BuildRoster([]candmap.RosterNode{ct.RosterNode(1), node}, nil)
	must(t, err)
	m := ct.Map(1)
	m.Roster = roster.Hash()
	m.Candidates[0].Client = []cluster.Digest{pki.DigestOf(ofMaster.Leaf)}
	view := &candmap.View{Map: ct.Verified(m, 1), Roster: roster}

	network := memnet.New()
	t.Cleanup(network.Close)
	address := netip.AddrPortFrom(ct.Addr(2), node.Ports.Noded)
	listener, err := network.Host(address.Addr()).Listen("tcp", address)
	must(t, err)

	terms, err := rpc.OpenTermFile(filepath.Join(t.TempDir(), "term"))
	must(t, err)
	server, err := rpc.NewServer(rpc.ServerConfig{
		Listeners:   []net.Listener{listener},
		Certificate: func() (*tls.Certificate, error) { return ofNode, nil },
		Roots:       func() *pki.Roots { return roots },
		View:        func() *candmap.View { return view },
		Fresh:       w.cfg.Fresh,
		Terms:       terms,
	})
	must(t, err)
	server.Handle(rpc.MethodKeyDestroy, w.ServeDestroy)

	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Run(t.Context()) })
	t.Cleanup(wg.Wait)

	client, err := rpc.NewClient(rpc.ClientConfig{
		Certificate: func() (*tls.Certificate, error) { return ofMaster, nil },
		Roots:       func() *pki.Roots { return roots },
		View:        func() *candmap.View { return view },
		Dial: func(ctx context.Context, _ netip.Addr, _ netip.AddrPort) (net.Conn, error) {
			return network.Host(ct.Addr(1)).Dial(ctx, address)
		},
	})
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestG5OrderToDestroyKeys(t *testing.T) {
	for name, c := range map[string]struct {
		candidate, unknownField, busy bool
		masterdErr                    error
		destroyed, succeeds           bool
	}{
		"demoted":             {destroyed: true, succeeds: true},
		"still a candidate":   {candidate: true},
		"unknown field":       {unknownField: true},
		"keys are being made": {busy: true},
		"masterd fails":       {masterdErr: fs.ErrClosed, destroyed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			path := w.ensure(t)
			w.cfg.Masterd = failingMasterd{Masterd: &w.masterd, err: c.masterdErr}
			order := map[string]bool{}
			switch {
			case c.candidate:
				w.view = viewOf(1, 2)
			case c.unknownField:
				order["unknown"] = true
			case c.busy:
				must(t, w.lockKeys(t.Context()))
			}

			var reply rpc.KeyDestroyReply
			err := w.connectMaster(t).Call(t.Context(), rpc.Target{Node: ct.NodeID(2)}, rpc.MethodKeyDestroy, "", order, &reply)
			synctest.Wait()

			if (err == nil) != c.succeeds || (len(reply.Removed) > 0) != c.succeeds {
				t.Errorf("%s: got %+v and %v, want success: %t", name, reply, err, c.succeeds)
			}
			if got := atomicfile.Missing(path); got != c.destroyed {
				t.Errorf("%s: got a destroyed key: %t, want %t", name, got, c.destroyed)
			}
			if got := len(w.keyLock) > 0; got != c.busy {
				t.Errorf("%s: got locked keys: %t, want %t", name, got, c.busy)
			}
		})
	}
}

func TestG5SweepWaitsWhileKeysAreMade(t *testing.T) {
	w := newWorld(t, 1)
	w.Lose()
	must(t, w.lockKeys(t.Context()))
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	if done := w.cleanUp(ended); done || w.masterd.destroyed > 0 {
		t.Errorf("got success: %t, and %d orders to masterd; want neither", done, w.masterd.destroyed)
	}
}
