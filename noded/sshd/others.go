package sshd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/sshkeys"
)

// otherServers are the sshd of this machine that have another configuration file or other options than
// the one for which noded writes keys. noded asks its own sshd program about them, and changes none.
type otherServers struct {
	mu     sync.Mutex
	byArgs map[string]*Server
}

func (o *otherServers) list() []*Server {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Values(o.byArgs))
}

// keepOnly forgets the others.
func (o *otherServers) keepOnly(running []*Server) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.byArgs, func(_ string, s *Server) bool { return !slices.Contains(running, s) })
}

// findServer returns the sshd that serves an endpoint. Mostly that is s itself.
func (s *Server) findServer(e Endpoint) *Server {
	file := cmp.Or(sshkeys.FindConfigFile(e.command), s.cfg.Paths.SSHDConfig())
	options := sshkeys.RunningOptions(e.command)
	s.mu.Lock()
	own := s.runningOptions()
	s.mu.Unlock()
	addsOption := slices.ContainsFunc(options, func(word string) bool { return !slices.Contains(own, word) })
	hasOwnOptions := slices.Equal(options, own) || (e.isIdle && !addsOption) // a unit does not show what its variables add
	if e.command == "" || (file == s.ConfigFile() && hasOwnOptions) {
		return s
	}
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	args := fmt.Sprintf("%q %q", file, options)
	if s.others.byArgs[args] == nil {
		cfg := s.cfg
		cfg.Log = zap.NewNop()
		cfg.Overrides.SSHDConfig = sshkeys.FindConfigFile(e.command)
		cfg.Overrides.AuthorizedKeys = ""
		s.others.byArgs[args] = &Server{cfg: cfg, store: s.store, options: append([]string{}, options...)}
	}
	return s.others.byArgs[args]
}

// addOtherSources adds the key sources of the other sshd.
func (s *Server) addOtherSources(ctx context.Context, set *Settings, out *KeySources) error {
	endpoints, err := s.ListEndpoints(ctx, set)
	asked := []*Server{s}
	for _, e := range endpoints {
		if e.isIncomplete && !e.isIdle {
			out.Unknown = append(out.Unknown, e.Name)
			continue
		}
		other := s.findServer(e)
		if slices.Contains(asked, other) {
			continue
		}
		asked = append(asked, other)
		if theirs, err := other.Current(ctx); err != nil || other.addOwnSources(ctx, theirs, out) != nil {
			out.Unknown = append(out.Unknown, e.Name)
		}
	}
	s.others.keepOnly(asked)
	return cmp.Or(err, ctx.Err())
}

// FindPenalties returns how the sshd at an endpoint blocks clients; ok is false if that is not known.
func (s *Server) FindPenalties(ctx context.Context, e Endpoint) (p sshkeys.Penalties, ok bool) {
	if !e.Persistent {
		return p, true
	}
	set, err := s.findServer(e).Settings(ctx)
	if err != nil {
		return p, false
	}
	return set.conf.ReadPenalties(), set.Told()
}

// FindMaxAuthTries returns that setting of the sshd at an endpoint, or 0 if it is not known.
func (s *Server) FindMaxAuthTries(ctx context.Context, e Endpoint) int {
	set, err := s.findServer(e).Settings(ctx)
	if err != nil {
		return 0
	}
	return set.conf.ReadMaxAuthTries()
}

// ReadsTargets reports whether the sshd at an endpoint reads a file with the cluster's lines, or may.
func (s *Server) ReadsTargets(ctx context.Context, set *Settings, e Endpoint) bool {
	theirs, err := s.findServer(e).Settings(ctx)
	return err != nil || slices.ContainsFunc(theirs.Reads(), func(path string) bool { return HasPath(set.Targets, path) })
}

// DemandsSeveralMethods reports whether any sshd has said that of a login to the account.
func (s *Server) DemandsSeveralMethods() bool {
	return s.several.Load() || slices.ContainsFunc(s.others.list(), (*Server).DemandsSeveralMethods)
}
