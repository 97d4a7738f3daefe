package sshd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/internal/lists"
	"rolekey/sshkeys"
)

// KeySources lists where sshd looks for the keys that may log in to the managed account.
type KeySources struct {
	Files       []string // files set by AuthorizedKeysFile
	UserCAFiles []string // files set by TrustedUserCAKeys
	Commands    []string // values of AuthorizedKeysCommand, except noded's own command
	Unknown     []string // names of the endpoints whose sshd configuration could not be determined
	NoLogin     string   // why the sshd that noded manages refuses all keys; empty if it may accept some
}

// ListKeySources returns the places in which any sshd of this machine looks for keys, for logins from
// any address. The given settings list only the key files for the candidates' logins, and Match blocks
// may configure other sources for people. After an error, the result may be incomplete.
func (s *Server) ListKeySources(ctx context.Context, set *Settings) (KeySources, error) {
	out := KeySources{Files: set.Reads()}
	if !set.Told() {
		return out, nil
	}
	err := errors.Join(s.addOwnSources(ctx, set, &out), s.addOtherSources(ctx, set, &out))
	return out, err
}

func (s *Server) addOwnSources(ctx context.Context, set *Settings, out *KeySources) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	answers, err := s.askAboutAnybody(ctx, set)
	for _, c := range answers {
		s.noteMethods(c)
		s.addSources(out, c, set.Account, set.version)
	}
	mayAdmit := func(c sshkeys.Config) bool { return len(c.Refusals(set.Account)) == 0 }
	if s.options == nil && err == nil && !slices.ContainsFunc(answers, mayAdmit) {
		out.NoLogin = answers[0].Refusals(set.Account)[0]
	}
	return err
}

// ListKeyFilesOf returns the key files that any sshd of this machine reads for the given account and
// its groups. It may access the account's home directory, and so may block.
//
// If sshd's configuration treats several accounts alike, sshd is queried only once for all of them.
// After an error the result may be incomplete, so sshd's default files are added.
func (s *Server) ListKeyFilesOf(ctx context.Context, a sshkeys.Account, groups []string) (files []string, err error) {
	for _, server := range append(s.others.list(), s) {
		found, askErr := server.askForKeyFiles(ctx, a, groups)
		files = appendNonEmpty(files, found...)
		err = cmp.Or(err, askErr)
	}
	if err != nil {
		files = appendNonEmpty(files, listDefaultFiles(a)...)
	}
	return files, err
}

var errNotTold = errors.New("an sshd does not tell its configuration")

// askForKeyFiles returns the key files that this sshd reads for account a. It does not refresh the
// cached settings, so that a failing sshd is not run again for each account.
func (s *Server) askForKeyFiles(ctx context.Context, a sshkeys.Account, groups []string) (files []string, err error) {
	s.mu.Lock()
	set := s.found
	s.mu.Unlock()
	if set == nil || !set.Told() {
		return nil, errNotTold
	}

	samples, err := s.SampleLogins(set, a.Name, func(l sshkeys.Login) (sshkeys.Config, error) { return s.askAboutAccount(ctx, l, groups) })
	for _, sample := range samples {
		files = appendNonEmpty(files, sample.Config.FindKeyFiles(a, set.version)...)
	}
	if err != nil {
		files = appendNonEmpty(files, set.conf.FindKeyFiles(a, set.version)...)
	}
	return files, err
}

// askAboutAnybody returns sshd's configuration for each kind of login to the managed account, from any
// address. If it returns an error, the list is incomplete.
func (s *Server) askAboutAnybody(ctx context.Context, set *Settings) ([]sshkeys.Config, error) {
	answers := []sshkeys.Config{set.conf}
	samples, err := s.sampleOwnLogins(ctx, set, nil)
	for _, sample := range samples {
		answers = append(answers, sample.Config)
	}
	if err != nil {
		return answers, fmt.Errorf("ask sshd which key files it reads: %w", err)
	}
	return answers, nil
}

func (s *Server) addSources(out *KeySources, c sshkeys.Config, a sshkeys.Account, v sshkeys.Version) {
	out.Files = appendNonEmpty(out.Files, c.FindKeyFiles(a, v)...)
	out.UserCAFiles = appendNonEmpty(out.UserCAFiles, c.FindUserCAFile())
	if !strings.Contains(c.At("AuthorizedKeysCommand"), filepath.Base(s.cfg.Paths.SSHDDropIn())) {
		out.Commands = appendNonEmpty(out.Commands, c.Source.Command)
	}
}

// appendNonEmpty appends texts to list, skipping empty strings and duplicates.
func appendNonEmpty(list []string, texts ...string) []string {
	return lists.AppendNew(list, slices.DeleteFunc(slices.Clone(texts), func(t string) bool { return t == "" })...)
}
