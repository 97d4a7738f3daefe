package sshd

import (
	"context"
	"errors"
)

// ListKnownKeySources is like ListKeySources, but does not search the machine for sshd processes and
// sockets. It covers the instances of sshd that the last search has found. It normally starts no program
// unless a configuration has changed, so it is cheap enough to be called for each beacon.
func (s *Server) ListKnownKeySources(ctx context.Context, set *Settings) (KeySources, error) {
	out := KeySources{Files: set.Reads()}
	if !set.Told() {
		return out, nil
	}

	err := s.addOwnSources(ctx, set, &out)
	for _, other := range s.others.list() {
		theirs, otherErr := other.Current(ctx)
		if otherErr == nil {
			otherErr = other.addOwnSources(ctx, theirs, &out)
		}
		err = errors.Join(err, otherErr)
	}
	return out, err
}
