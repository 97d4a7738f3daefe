package sshd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

// Shown returns what other nodes need to connect to this sshd: its port and its host keys.
// The port is right even if an error says that there are no host keys.
func (s *Server) Shown(ctx context.Context) (port uint16, keys []cluster.SSHKey, err error) {
	set, err := s.Settings(ctx)
	if err != nil {
		return s.cfg.Port, nil, err
	}
	port = s.cfg.Port
	if set.Port != 0 && !s.cfg.FixedPort {
		port = set.Port
	}
	if len(set.HostKeys) == 0 {
		err = sshkeys.ErrNoHostKeys
	}
	return port, slices.Clone(set.HostKeys), err
}

// HostKeys reads sshd's public host keys from their files. It leaves out keys that cannot be used, and
// fails if no usable key remains. ports lists the ports that sshd listens on, and is empty if they are
// unknown.
func (s *Server) HostKeys(ctx context.Context) (keys []cluster.SSHKey, ports []uint16, err error) {
	set, err := s.Current(ctx)
	if err != nil {
		return nil, nil, err
	}

	ports = set.conf.Port
	if s.cfg.FixedPort {
		ports = []uint16{s.cfg.Port}
	}

	keys, err = s.readHostKeys(set.conf)
	if len(keys) == 0 {
		return nil, nil, errors.Join(errors.New("sshd has no host key of a kind that Rolekey uses"), err)
	}
	return keys, ports, nil
}

func (s *Server) readHostKeys(conf sshkeys.Config) ([]cluster.SSHKey, error) {
	if len(s.cfg.Overrides.HostKeys) == 0 {
		return conf.HostKeys()
	}

	var keys []cluster.SSHKey
	var errs []error
	for _, path := range s.cfg.Overrides.HostKeys {
		text, err := atomicfile.ReadSmall(path)
		if err == nil && text == nil {
			err = fmt.Errorf("%s: %w", path, os.ErrNotExist)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("read host key: %w", err))
			continue
		}

		k, err := sshkeys.ParsePublicLine(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("read host key %s: %w", path, err))
			continue
		}
		keys = append(keys, k)
	}
	return keys, errors.Join(errs...)
}

// logOmittedHostKeys logs err, an error from readHostKeys, as a warning. If only unsupported
// post-quantum keys were left out, it logs once at info level instead, because OpenSSH generates such a
// key by default.
func (s *Server) logOmittedHostKeys(err error) {
	isFault := func(err error) bool { return !errors.Is(err, errors.ErrUnsupported) }
	joined, ok := err.(interface{ Unwrap() []error })

	switch {
	case ok && !slices.ContainsFunc(joined.Unwrap(), isFault):
		s.unsupportedKeyLog.Do(func() { s.cfg.Log.Info("a post-quantum host key is left out", zap.Error(err)) })
	case err != nil:
		s.cfg.Log.Warn("some host keys are left out", zap.Error(err))
	}
}
