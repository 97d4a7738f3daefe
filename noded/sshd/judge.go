package sshd

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"rolekey/sshkeys"
)

// Question is one query to sshd (sshd -T): a hypothetical login, and the configuration that sshd would
// apply to it.
type Question struct {
	Login  sshkeys.Login
	Answer sshkeys.Config
}

// Questions returns the cached queries to sshd, one for each kind of login that the Match lines of its
// configuration distinguish.
func (s *Server) Questions() []Question {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.asked))
}

// askAbout returns the configuration that sshd applies to the login l. It reuses the cached result for
// an earlier login if no Match line distinguishes the two.
func (s *Server) askAbout(ctx context.Context, set *Settings, l sshkeys.Login) (sshkeys.Config, error) {
	kind := set.conf.Alike(l)
	if q, ok := s.asked[kind]; ok {
		return q.Answer, nil
	}
	c, err := s.program(ctx).Ask(ctx, l)
	if err == nil {
		s.asked[kind] = Question{l, c}
	}
	return c, err
}

// judge works out, for each candidate in s.peers, whether sshd would accept its login and which key
// files sshd would read.
func (s *Server) judge(ctx context.Context, set *Settings) (*Logins, error) {
	l := &Logins{}
	if err := l.read(set.conf, set.Account, set.version, s.cfg.Overrides.AuthorizedKeys); err != nil {
		return nil, err
	}
	if !set.conf.Answered() {
		l.place(set.Account, s.recallRecord())
		return l, nil
	}

	ends := s.peers.listLocalAddrs(set.conf, s.cfg.Addresses)
	who := s.describeVisitor(set.Account)
	for _, p := range s.peers.list {
		v, err := s.checkPeerLogin(ctx, set, l, p, who, ends)
		if err != nil {
			return nil, err
		}
		l.verdicts = append(l.verdicts, v)
	}

	l.place(set.Account, s.recallRecord())
	return l, nil
}

// checkPeerLogin asks sshd for its configuration for each address of a peer, and returns whether
// it would accept the peer's login.
func (s *Server) checkPeerLogin(ctx context.Context, set *Settings, l *Logins, p peer, who sshkeys.Visitor, ends []netip.AddrPort) (verdict, error) {
	v := verdict{peer: p}
	for _, from := range sortByFamily(p.from, ends) {
		who.From = from
		who.Host = ""
		who.Keys = p.keys
		if set.conf.UseDNS() {
			who.Host = p.name
		}

		answers, err := s.askFrom(ctx, set, who, ends)
		if err != nil {
			return v, err
		}

		for i, c := range answers {
			if err := l.read(c, set.Account, set.version, s.cfg.Overrides.AuthorizedKeys); err != nil {
				return v, err
			}
			if i == 0 && (!v.queried || from.Is4() == ends[0].Addr().Is4()) {
				v.judge(c, set.Account, who)
			}
		}
	}
	return v, nil
}

// sortByFamily returns the given source addresses, sorted so that those of the same IP family as
// ends[0] come first. ends[0] is the address to which other nodes connect, so their ssh uses a source
// address of that family.
func sortByFamily(from []netip.Addr, ends []netip.AddrPort) []netip.Addr {
	return slices.SortedStableFunc(slices.Values(from), func(a, b netip.Addr) int {
		other := func(a netip.Addr) int { return map[bool]int{true: 1}[len(ends) > 0 && a.Is4() != ends[0].Addr().Is4()] }
		return other(a) - other(b)
	})
}

// askFrom returns sshd's configuration for a login from who.From to each local address in ends that has
// the same IP family.
func (s *Server) askFrom(ctx context.Context, set *Settings, who sshkeys.Visitor, ends []netip.AddrPort) (answers []sshkeys.Config, err error) {
	for _, to := range ends {
		if who.From.Is4() != to.Addr().Is4() {
			continue
		}
		c, err := s.askAbout(ctx, set, sshkeys.Login{User: set.Account.Name, From: who.From, Host: who.Host, To: to.Addr(), Port: to.Port()})
		if err != nil {
			return nil, err
		}
		answers = append(answers, c)
	}
	return answers, nil
}
