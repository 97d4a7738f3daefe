package sshd

import (
	"cmp"
	"context"
	"net/netip"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/sshkeys"
)

// JudgeLogin returns why sshd refuses a login from an address of this machine with these keys,
// or reads no file of keys for it. It needs no cluster, and a key needs no more than its type.
// Without keys it returns the reasons that hold for every key.
func (s *Server) JudgeLogin(ctx context.Context, from netip.Addr, keys []cluster.SSHKey) ([]string, error) {
	faults, err := s.ListLoginFaults(ctx, from, keys)
	return faults.ListTexts(), err
}

// ListLoginFaults is JudgeLogin with the setting that causes each reason.
func (s *Server) ListLoginFaults(ctx context.Context, from netip.Addr, keys []cluster.SSHKey) (fault.List, error) {
	set, err := s.Current(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	from = cmp.Or(from, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	conf, err := s.askAbout(ctx, set, sshkeys.Login{User: set.Account.Name, From: from, To: from, Port: cmp.Or(set.Port, s.cfg.Port)})
	if err != nil {
		return nil, err
	}
	var v verdict
	who := s.describeVisitor(set.Account)
	who.From, who.Keys = from, keys
	v.judge(conf, set.Account, who)
	return v.reasons(false), nil
}
