package sshd

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/shadowfile"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func (s *Server) describeVisitor(a sshkeys.Account) sshkeys.Visitor {
	return sshkeys.Visitor{Groups: groupsOf(a), Locked: shadowfile.IsLocked(s.cfg.Paths, a.Name)}
}

// JudgePeople returns the keys of the given people that sshd would refuse. A person may be allowed to
// log in from several addresses. A key is returned only if sshd would refuse it from all of these
// addresses.
func (s *Server) JudgePeople(ctx context.Context, people []sshkeys.Person) (refused []rpc.RefusedKey, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(people) == 0 || s.found == nil || !s.found.Told() || s.problem != nil {
		return nil, nil // Server.Problem reports a failure to query sshd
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

// KnowsOptions reports whether this version of sshd supports the authorized_keys options in o. It
// returns true if the version has not been determined yet.
func (s *Server) KnowsOptions(o cluster.KeyOptions) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version == nil || s.version.ExplainUnknown(o) == ""
}

// judgePerson checks whether sshd would let the visitor log in from the given networks, by trying
// sample addresses. It returns nil if sshd accepts the login from any address. Otherwise it returns the
// reasons why sshd refuses the first address.
func (s *Server) judgePerson(ctx context.Context, who sshkeys.Visitor, from []netip.Prefix) (why []string, err error) {
	set := s.found
	ends := s.peers.listLocalAddrs(set.conf, s.cfg.Addresses)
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

// askAboutPerson returns the configuration that sshd applies to a person's login l. It caches new
// results in s.askedForPeople, because Questions must list only logins with the cluster's keys.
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

// proposeKeyType suggests a key type and size that sshd accepts, as a replacement for the given keys.
// The returned type is "" if there is no suggestion. The returned size is 0 if changing the type is
// enough, because sshd accepts the new type's default size.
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
