package masterd

import (
	"context"
	"errors"
	"net/netip"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/report/audit"
	"rolekey/masterd/keyserver"
	"rolekey/masterd/signer"
	"rolekey/pki"
	"rolekey/rpc"
)

// routes registers the handlers of masterd's RPC methods.
func (m *candidate) routes() {
	m.server.Handle(rpc.MethodAdmit, m.serveAdmit)
	m.server.Handle(rpc.MethodCertificate, m.serveCertificate)
	m.server.Handle(rpc.MethodHostKeys, m.serveHostKeys)
	m.server.Handle(rpc.MethodGrants, m.serveGrants)
	m.server.Handle(rpc.MethodGrantCerts, m.d.activity.trackCalls(m.serveGrantCerts))
	m.server.Handle(rpc.MethodRestartTurn, m.serveRestartPermit)
	m.server.Handle(rpc.MethodSign, m.serveSign)
	m.server.Handle(rpc.MethodRaft, m.peers.ServeRaft)
	m.server.Handle(rpc.MethodSeen, m.serveSeen)
	m.server.Handle(rpc.MethodLogEnd, m.serveLogEnd)
	m.server.Handle(rpc.MethodLock, m.serveLock)
	m.server.Handle(rpc.MethodVersion, m.serveVersion)
}

func (m *candidate) serveVersion(context.Context, *rpc.Request) (any, error) {
	return rpc.VersionReply{Software: buildinfo.Version(), Features: cluster.FeatureLevel, Daemon: "masterd"}, nil
}

func (m *candidate) serveCertificate(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.CertificateRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	call, err := callOf(q)
	if err != nil {
		return nil, err
	}

	reply, err := m.keys.Certificate(ctx, call, req)
	if call.Expired {
		m.d.audit.Write(audit.Event{Act: audit.ExpiredRenewed, Caller: q.Caller(), Op: req.Kind, Target: string(m.node.State().NameOf(call.Node))}.Of(err))
	}
	return reply, err
}

func callOf(q *rpc.Request) (keyserver.Call, error) {
	exporter, err := pki.Exporter(q.TLS())
	if err != nil {
		return keyserver.Call{}, err
	}
	remote, err := netip.ParseAddrPort(q.HTTP.RemoteAddr)
	if err != nil {
		return keyserver.Call{}, err
	}

	return keyserver.Call{
		Remote:   remote.Addr().Unmap(),
		Request:  q.ID,
		Exporter: exporter,
		Node:     q.Grant.Node,
		Pin:      q.Peer().Pin,
		Expired:  q.Grant.Ended,
	}, nil
}

func (m *candidate) serveSign(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.SignRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}

	sigs, err := m.signer.Sign(ctx, q.Grant.Node, req)
	if errors.Is(err, signer.ErrClockOnly) {
		return rpc.SignReply{ClockOnly: true}, nil
	}
	if err != nil && !q.IsAbandoned(err) {
		m.d.audit.Write(audit.Event{Act: audit.SignRefused, Caller: q.Caller(), Op: req.PayloadType, Target: req.Version.String()}.Of(err))
	}

	var reply rpc.SignReply
	if err == nil {
		reply.Signature, reply.Also = sigs[0], sigs[1:]
	}
	return reply, err
}

// serveHostKeys handles a node's signed report of the host keys that its sshd uses.
func (m *candidate) serveHostKeys(ctx context.Context, q *rpc.Request) (any, error) {
	var req pki.SignedHosts
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	call, err := callOf(q)
	if err != nil {
		return nil, err
	}

	reply, err := m.keys.HostKeys(ctx, call, req)
	if c := cluster.CodeOf(err); err != nil && c != cluster.CodeNotMaster && c != cluster.CodeNoQuorum {
		m.d.audit.Write(audit.Event{Act: audit.HostKeysRefused, Caller: q.Caller(), Target: string(m.node.State().NameOf(q.Grant.Node))}.Of(err))
	}
	return reply, err
}
