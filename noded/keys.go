package noded

import (
	"context"
	"errors"

	"rolekey/cluster"
	"rolekey/noded/hostkeys"
	"rolekey/noded/identity"
	"rolekey/noded/rolekeys"
	"rolekey/pki"
	"rolekey/rpc"
)

func (m *member) openCertificates() (err error) {
	m.certs, err = identity.Open(identity.Config{
		Paths:     m.cfg.Paths,
		Identity:  m.id,
		View:      m.view,
		News:      &m.news,
		Now:       m.cfg.now,
		Log:       m.log,
		Audit:     m.audit,
		Ask:       m.askCertificate,
		Candidate: m.role.Renew,
	})
	return err
}

// askCertificate calls the master's masterd, and keeps the gossip keys that come
// with every answer.
func (m *member) askCertificate(ctx context.Context, req rpc.CertificateRequest) ([]byte, error) {
	v := m.keeper.View()
	if v.Map == nil || v.Map.Master.IsZero() {
		return nil, errors.New("no master is known")
	}
	var reply rpc.CertificateReply
	if err := m.client.Call(ctx, masterdOf(v.Map.Master), rpc.MethodCertificate, "", req, &reply); err != nil {
		return nil, err
	}
	return reply.Certificate, m.feed.KeepGossipKeys(&reply)
}

func (m *member) newRoleKeys() *rolekeys.Keys {
	return rolekeys.New(rolekeys.Config{
		Identity:    m.id,
		View:        m.view,
		Fresh:       func() bool { return m.keeper.Fresh() },
		SSH:         m.keys,
		Masterd:     keyGuard{m.masterd, m},
		Tell:        m.tellMasterd,
		Certificate: m.cfg.Paths.CandidateCert(),
		Now:         m.cfg.now,
		FileTime:    m.cfg.FileTime,
		Log:         m.log,
		Audit:       m.auditKeys,
		Changed:     m.news.Ring, // the configuration of ssh names the keys
	})
}

// newHosts returns what tells the master about changes of this machine's sshd.
func (m *member) newHosts() *hostkeys.Watch {
	return hostkeys.New(hostkeys.Config{
		ID:    m.id,
		File:  m.file(hostsFile),
		SSHD:  m.sshd,
		View:  m.view,
		Key:   m.certs.Caller.Key,
		Tell:  m.tellHosts,
		Shows: m.cfg.ShowsHostKeys,
		Now:   m.cfg.now,
		Log:   m.log,
	})
}

// tellHosts sends a statement about sshd to the master.
func (m *member) tellHosts(ctx context.Context, master cluster.NodeID, s pki.SignedHosts) (verdict string, err error) {
	var reply rpc.HostKeysReply
	err = m.client.Call(ctx, masterdOf(master), rpc.MethodHostKeys, "", s, &reply)
	return reply.Verdict, err
}
