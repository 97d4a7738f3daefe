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

// askCertificate sends req to the master and returns the certificate from its reply. It also stores the
// gossip encryption keys, which every reply includes.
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
		Changed:     m.news.Ring, // triggers an update of ssh's client configuration, which lists the keys
	})
}

// newHosts returns the watcher that reports changes of sshd's host keys and port to the master.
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

// tellHosts sends the master a signed report of this node's SSH host keys and port, and returns the
// master's verdict.
func (m *member) tellHosts(ctx context.Context, master cluster.NodeID, s pki.SignedHosts) (verdict string, err error) {
	var reply rpc.HostKeysReply
	err = m.client.Call(ctx, masterdOf(master), rpc.MethodHostKeys, "", s, &reply)
	return reply.Verdict, err
}
