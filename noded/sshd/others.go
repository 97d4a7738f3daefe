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

// otherServers holds the sshd instances that run on this machine in addition to the one that noded
// manages. They have a different configuration file or different options.
//
// To find out the settings of such an instance, noded runs the managed sshd's program with the
// instance's arguments. noded never reconfigures these instances.
type otherServers struct {
	mu     sync.Mutex
	byArgs map[string]*Server
}

// list returns the servers in a stable order.
func (o *otherServers) list() []*Server {
	o.mu.Lock()
	defer o.mu.Unlock()

	var list []*Server
	for _, args := range slices.Sorted(maps.Keys(o.byArgs)) {
		list = append(list, o.byArgs[args])
	}
	return list
}

// keepOnly removes from o all servers except the given ones.
func (o *otherServers) keepOnly(running []*Server) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.byArgs, func(_ string, s *Server) bool { return !slices.Contains(running, s) })
}

// findServer returns the Server for the sshd that listens at e. That is s itself, unless e's sshd has
// another configuration file or other options.
func (s *Server) findServer(e Endpoint) *Server {
	file := cmp.Or(sshkeys.FindConfigFile(e.command), s.cfg.Paths.SSHDConfig())
	options := sshkeys.RunningOptions(e.command)
	s.mu.Lock()
	own := s.runningOptions()
	s.mu.Unlock()

	addsOption := slices.ContainsFunc(options, func(word string) bool { return !slices.Contains(own, word) })
	// If the endpoint's sshd is not running, its options were read from the systemd unit, and options
	// that come from variables are missing. In that case, a subset of s's options counts as a match.
	hasOwnOptions := slices.Equal(options, own) || (e.isIdle && !addsOption)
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

// addOtherSources adds to out the key sources of every sshd of this machine other than s.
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

// FindPenalties returns the rules by which the sshd at e blocks clients after failed logins
// (PerSourcePenalties). ok is false if they are unknown.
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

// FindMaxAuthTries returns the MaxAuthTries setting of the sshd at e, or 0 if it is unknown.
func (s *Server) FindMaxAuthTries(ctx context.Context, e Endpoint) int {
	set, err := s.findServer(e).Settings(ctx)
	if err != nil {
		return 0
	}
	return set.conf.ReadMaxAuthTries()
}

// ReadsTargets reports whether the sshd at e reads one of set.Targets, the files with the cluster's
// keys. It also returns true if that sshd's settings cannot be read.
func (s *Server) ReadsTargets(ctx context.Context, set *Settings, e Endpoint) bool {
	theirs, err := s.findServer(e).Settings(ctx)
	return err != nil || slices.ContainsFunc(theirs.Reads(), func(path string) bool { return HasPath(set.Targets, path) })
}

// DemandsSeveralMethods reports whether any known sshd of this machine has, since noded started, been
// configured to require several authentication methods for a login to the managed account.
func (s *Server) DemandsSeveralMethods() bool {
	return s.several.Load() || slices.ContainsFunc(s.others.list(), (*Server).DemandsSeveralMethods)
}
