package sshd

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func (s *Server) describeVisitor(a sshkeys.Account) sshkeys.Visitor {
	return sshkeys.Visitor{Groups: groupsOf(a), Locked: s.locked(a)}
}

// JudgePeople returns the keys that sshd refuses from wherever their owners may come.
func (s *Server) JudgePeople(ctx context.Context, people []sshkeys.Person) (refused []rpc.RefusedKey, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(people) == 0 || s.found == nil || !s.found.Told() || s.problem != nil {
		return nil, nil // Problem says why
	}
	who := s.describeVisitor(s.found.Account)
	for _, p := range people {
		for _, k := range p.Keys {
			who.Keys = []cluster.SSHKey{k}
			why, err := s.judgePerson(ctx, who, p.From)
			if err != nil {
				return refused, fmt.Errorf("ask sshd whether it accepts the keys of administrators: %w", err)
			}
			if unknown := s.program(ctx).Version.ExplainUnknown(p.Options.Find(k)); unknown != "" {
				why = append(why, unknown)
			}
			if len(why) > 0 {
				refused = append(refused, rpc.RefusedKey{Key: k, Why: why})
			}
		}
	}
	return refused, nil
}

// KnowsOptions reports whether sshd reads a line with these options, as far as that is known.
func (s *Server) KnowsOptions(o cluster.KeyOptions) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version == nil || s.version.ExplainUnknown(o) == ""
}

// judgePerson returns the reasons that hold for the first origin, or none if sshd lets the
// visitor in from any.
func (s *Server) judgePerson(ctx context.Context, who sshkeys.Visitor, from []netip.Prefix) (why []string, err error) {
	set := s.found
	ends := s.peers.ends(set.conf, s.cfg.Addresses)
	for _, who.From = range set.conf.SampleOrigins(from) {
		for _, to := range ends {
			c, err := s.askAboutPerson(ctx, sshkeys.Login{User: set.Account.Name, From: who.From, To: to.Addr(), Port: to.Port()})
			if err != nil {
				return nil, err
			}
			found := c.JudgePerson(set.Account, who)
			if len(found) == 0 {
				return nil, nil
			}
			if why == nil {
				why = found
			}
		}
	}
	return why, nil
}

// askAboutPerson keeps its answers apart from Questions, which are about the cluster's keys.
func (s *Server) askAboutPerson(ctx context.Context, l sshkeys.Login) (sshkeys.Config, error) {
	kind := s.found.conf.Alike(l)
	if q, ok := s.asked[kind]; ok {
		return q.Answer, nil
	}
	if c, ok := s.askedForPeople[kind]; ok {
		return c, nil
	}
	c, err := s.program(ctx).Ask(ctx, l)
	if err == nil {
		s.askedForPeople[kind] = c
	}
	return c, err
}

// proposeKeyType returns a kind of key that sshd accepts in place of the present ones, or "". bits is
// 0 if a change of the type gives the right size.
func proposeKeyType(c sshkeys.Config, present []cluster.SSHKey) (keyType string, bits int) {
	spec, ok := c.AcceptedKeySpec()
	if !ok {
		return "", 0
	}
	keepsSize := slices.ContainsFunc(present, func(k cluster.SSHKey) bool {
		old, _ := sshkeys.SpecOf(k)
		return old.Type == spec.Type && len(c.KindRefusals(k)) > 0
	})
	if usual, _ := cluster.ParseSSHKeySpec(spec.Type, 0); spec == usual && !keepsSize {
		return spec.Type, 0
	}
	return spec.Type, spec.Bits
}
