package noded

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// serveProbe makes a test call to the node r.Node, using the certificate of this node's role, and
// reports the outcome. A candidate never falls back to its ordinary node certificate. The peer would
// refuse such a call, and the candidate would seem to have been demoted.
func (d *Daemon) serveProbe(ctx context.Context, r *rpc.LocalProbeRequest) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}

	v := m.view()
	if v.Map == nil || v.Roster == nil {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this node holds no candidate map with its roster")
	}
	n, err := candmap.ResolveNode(v.Roster, r.Node)
	if err != nil {
		return nil, err
	}

	to := rpc.ProbeTarget{Node: n.UUID, Name: n.Name}
	if m.candidate(v) {
		return m.probeAsCandidate(ctx, to)
	}
	return m.probeAsMember(ctx, to)
}

func (m *member) probeAsCandidate(ctx context.Context, to rpc.ProbeTarget) (result rpc.ProbeResult, err error) {
	ctx, cancel := slack.WithTimeout(ctx, 2*rpc.ProbeCallLimit)
	defer cancel()

	if err := m.masterd.Running(ctx); err != nil {
		return result, cluster.Errorf(cluster.CodeUnavailable, "a master candidate needs masterd for the call: %v", err).WithHint("%s", cluster.HintOf(err))
	}

	err = m.callMasterd(ctx, http.MethodPost, rpc.ProbePath, to, &result)
	return result, err
}

// probeAsMember makes the test call with this node's identity certificate. It uses a separate client
// with a fixed certificate, so that the result shows the certificate that was really used, even during
// a renewal.
func (m *member) probeAsMember(ctx context.Context, to rpc.ProbeTarget) (rpc.ProbeResult, error) {
	cert, _ := m.certs.Caller.TLS() // TLS never returns an error
	cfg := m.makeClientConfig(m.view, m.feed.Hints())
	cfg.Certificate = func() (*tls.Certificate, error) { return cert, nil }
	client, err := rpc.NewClient(cfg)
	if err != nil {
		return rpc.ProbeResult{}, err
	}
	defer client.Close()

	ctx, cancel := slack.WithTimeout(ctx, rpc.ProbeCallLimit)
	defer cancel()
	err = client.Call(ctx, nodedOf(to.Node), rpc.MethodState, "", nil, io.Discard)
	return rpc.DescribeProbeCall(to, rpc.ProbeAsNode, cert.Certificate[0], err), nil
}
