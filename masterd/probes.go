package masterd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/pki"
	"rolekey/rpc"
)

// Probe implements verify.Prober.
func (c calls) Probe(ctx context.Context, node cluster.NodeID, r rpc.ProbeRequest) (rpc.ProbeReply, error) {
	c.node.Calm(ctx)
	return fetchReply[rpc.ProbeReply](ctx, c, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodProbe, "", r)
}

// Clock implements verify.ClockReader.
func (c calls) Clock(ctx context.Context, node cluster.NodeID) (time.Time, error) {
	var h rpc.HealthReply
	err := c.client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodHealth, "", nil, &h)
	return h.Time, err
}

// OldMap implements verify.Prober. It returns the last map that changed the set of keys that sign maps.
// Candidates keep such maps.
func (c calls) OldMap() (candmap.Envelope, bool) {
	chain := c.keeper.Chain()
	if len(chain) == 0 {
		return candmap.Envelope{}, false
	}
	return chain[len(chain)-1], true
}

// Outsider implements verify.Prober. It returns a client with a newly issued candidate certificate that
// no map lists, to test that nodes refuse it. The key and certificate exist only in memory, and being
// unlisted they are of no use to anybody.
func (c calls) Outsider(s *state.State) (verify.Outsider, error) {
	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return nil, err
	}
	n := s.Node(s.Master)
	if n == nil {
		return nil, fmt.Errorf("the state names no master")
	}

	key, err := pki.GenerateKey()
	if err != nil {
		return nil, err
	}
	cfg := &c.d.cfg
	der, err := ca.Issue(pki.Request{Kind: pki.KindCandidate, Node: n.UUID, Name: n.Name, Addresses: n.Addresses, PublicKey: key.Public()}, cfg.Now())
	if err != nil {
		return nil, err
	}

	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	pair, err := pki.NewPair(cert, key)
	if err != nil {
		return nil, err
	}

	shown := pair.TLS()
	client, err := c.connectWith(&shown)
	if err != nil {
		return nil, err
	}
	return outsider{client}, nil
}

// connectWith creates an RPC client that always presents cert. The client is only for calls that carry
// no secrets.
func (m *candidate) connectWith(cert *tls.Certificate) (*rpc.Client, error) {
	cfg := &m.d.cfg
	return rpc.NewClient(rpc.ClientConfig{
		Certificate: func() (*tls.Certificate, error) { return cert, nil },
		Roots:       m.self.Roots.Load,
		View:        m.view,
		Hints:       m.d.noded.Hints,
		LocalAddr:   cfg.bindAddress(),
		Dial:        cfg.Dial,
		Log:         m.log,
		Now:         cfg.Now,
		NoSecrets:   true,
	})
}

// serveProbe serves the command "noded probe". It makes a test call to the given node with this node's
// candidate certificate, and returns the outcome.
func (d *Daemon) serveProbe(ctx context.Context, to *rpc.ProbeTarget) (any, error) {
	m, err := d.awaitStart(ctx)
	if err != nil {
		return nil, err
	}
	cert, err := d.certificate()
	if err != nil {
		return nil, err
	}

	client, err := m.connectWith(cert)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	ctx, cancel := slack.WithTimeout(ctx, rpc.ProbeCallLimit)
	defer cancel()
	err = client.Call(ctx, rpc.Target{Node: to.Node, Daemon: rpc.Noded}, rpc.MethodState, "", nil, io.Discard)
	return rpc.DescribeProbeCall(*to, rpc.ProbeAsCandidate, cert.Certificate[0], err), nil
}

// awaitStart returns the running candidate, as Daemon.running does. It waits up to ten seconds for a
// candidate that is still starting, as after a promotion or an unlock.
func (d *Daemon) awaitStart(ctx context.Context) (*candidate, error) {
	ctx, cancel := slack.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	for {
		m, err := d.running()
		if !errors.Is(err, errStarting) || task.Pause(ctx, 50*time.Millisecond, nil) != nil {
			return m, err
		}
	}
}

type outsider struct{ *rpc.Client }

// Read implements verify.Outsider. It requests the node's state and discards the reply.
func (o outsider) Read(ctx context.Context, node cluster.NodeID) error {
	return o.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Noded}, rpc.MethodState, "", nil, new([]byte))
}
