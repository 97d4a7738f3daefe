package sshd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func (s *Server) describeVisitor(a sshkeys.Account) sshkeys.Visitor {
	return sshkeys.Visitor{Groups: groupsOf(a), Locked: IsPasswordLocked(s.cfg.Paths, a.Name)}
}

// JudgePeople returns the keys of the given people that sshd would refuse. A person may be allowed to
// log in from several addresses. A key is returned only if sshd certainly refuses it from all of these
// addresses.
func (s *Server) JudgePeople(ctx context.Context, people []sshkeys.Person) (refused []rpc.RefusedKey, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	set := s.found
	if len(people) == 0 || set == nil || !set.Told() || s.problem != nil {
		return nil, nil // Server.Problem reports a failure to query sshd
	}

	who := s.describeVisitor(set.Account)
	findGroups := sync.OnceValue(func() []string { return ListGroups(ctx, set.Account.Name) })
	for _, p := range people {
		samples, err := s.sampleOwnLogins(ctx, set, p.From)
		if errors.Is(err, sshkeys.ErrNotCovered) {
			samples = nil // no setting certainly refuses the person; ListNotes reports the error
		} else if err != nil {
			return refused, fmt.Errorf("ask sshd whether it accepts the keys of administrators: %w", err)
		}

		for _, k := range p.Keys {
			who.Keys = []cluster.SSHKey{k}
			why := judgeSamples(samples, set.Account, who)
			if len(why) > 0 && slices.ContainsFunc(samples, func(s sshkeys.Sample) bool { return s.Config.ChecksGroups() }) {
				// The account may have further groups in a directory service, which is slow to ask.
				who.Groups = findGroups()
				why = judgeSamples(samples, set.Account, who)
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

// judgeSamples returns the reasons why sshd refuses the visitor in the first of the sample logins. It
// returns nil if sshd may admit the visitor in any of them.
func judgeSamples(samples []sshkeys.Sample, a sshkeys.Account, who sshkeys.Visitor) (why []string) {
	for _, s := range samples {
		who.From, who.Host = s.Login.From, s.Login.Host
		found := s.Config.JudgePerson(a, who)
		if len(found) == 0 {
			return nil
		}
		if why == nil {
			why = found
		}
	}
	return why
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
