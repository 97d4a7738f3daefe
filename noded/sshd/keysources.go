package sshd

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/sshkeys"
)

// KeySources are the places from which sshd takes the keys that open the account.
type KeySources struct {
	Files       []string // of AuthorizedKeysFile
	Authorities []string // files of TrustedUserCAKeys
	Commands    []string // AuthorizedKeysCommand, unless it is noded's
}

// ListKeySources returns the sources for logins from anywhere. Match blocks may give people other
// ones than the candidates, for whom set names the files. With an error some may be missing.
func (s *Server) ListKeySources(ctx context.Context, set *Settings) (KeySources, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := KeySources{Files: set.Reads()}
	if !set.Told() {
		return out, nil
	}
	answers, err := s.askAboutAnybody(ctx, set)
	for _, c := range answers {
		s.addSources(&out, c, set.Account, set.version)
	}
	return out, err
}

// askAboutAnybody returns the configuration for each kind of login to the account. With an error
// some are missing.
func (s *Server) askAboutAnybody(ctx context.Context, set *Settings) ([]sshkeys.Config, error) {
	answers := []sshkeys.Config{set.conf}
	ends := append(s.peers.ends(set.conf, s.cfg.Addresses), netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), set.Port))
	for _, l := range set.conf.SampleLogins(set.Account.Name, ends) {
		c, err := s.askAboutPerson(ctx, l)
		if err != nil {
			return answers, fmt.Errorf("ask sshd which key files it reads: %w", err)
		}
		answers = append(answers, c)
	}
	return answers, nil
}

func (s *Server) addSources(out *KeySources, c sshkeys.Config, a sshkeys.Account, v sshkeys.Version) {
	out.Files = appendNew(out.Files, c.FindKeyFiles(a, v)...)
	out.Authorities = appendNew(out.Authorities, c.FindAuthorityFile())
	if !strings.Contains(c.At("AuthorizedKeysCommand"), filepath.Base(s.cfg.Paths.SSHDDropIn())) {
		out.Commands = appendNew(out.Commands, c.Source.Command)
	}
}

// appendNew appends the texts that are neither empty nor in the list.
func appendNew(list []string, texts ...string) []string {
	for _, t := range texts {
		if t != "" && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list
}
