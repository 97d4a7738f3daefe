package sshd

import (
	"cmp"
	"context"
	"net/netip"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/sshkeys"
)

// JudgeLogin returns the reasons why sshd would refuse a login with the given keys, or would read no
// key file for that login. The parameter from is the login's source, an address of this machine.
//
// The keys need only have their type set. If the list of keys is empty, the result has the reasons that
// apply to every key. The machine need not be in a cluster.
func (s *Server) JudgeLogin(ctx context.Context, from netip.Addr, keys []cluster.SSHKey) ([]string, error) {
	faults, err := s.ListLoginFaults(ctx, from, keys)
	return faults.ListTexts(), err
}

// ListLoginFaults is like JudgeLogin, but returns faults, which also identify the sshd setting behind
// each reason.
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
