package sshd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ConfigFile returns sshd_config.
func (s *Server) ConfigFile() string {
	return cmp.Or(s.cfg.Overrides.SSHDConfig, s.cfg.Paths.SSHDConfig())
}

// configFiles returns patterns of the files that configure sshd. set is nil until sshd has
// answered.
func (s *Server) configFiles(set *Settings) []string {
	main := s.ConfigFile()
	patterns := []string{main, main + ".d/*"} // most systems have this folder of drop-ins
	if set != nil {
		patterns = append(patterns, set.conf.Files()...)
	}
	return patterns
}

// Files returns patterns of the files on which the settings depend, and of the files that
// sshd reads keys from.
func (s *Server) Files(set *Settings) []string {
	files := append(s.configFiles(set), set.Reads()...)
	if !set.Options.ExpiryZ {
		files = append(files, s.localtime())
	}
	return files
}

// optionsSeparator separates the files in a stamp from sshd's options and the account.
const optionsSeparator = "\x00"

// newStamp returns a text that changes with sshd, its configuration and its host keys. The
// drop-ins that noded itself writes do not count.
func (s *Server) newStamp() string {
	files := []string{s.programPath()}
	for _, p := range s.configFiles(s.found) {
		some, _ := filepath.Glob(p)
		files = append(files, some...)
	}
	if s.found != nil {
		for _, private := range s.found.conf.HostKey {
			files = append(files, private+".pub")
		}
		files = append(files, s.cfg.Overrides.HostKeys...)
	}
	own := []string{s.cfg.Paths.SSHDDropIn(), s.cfg.Paths.SSHDAuthInfo()}
	slices.Sort(files)
	var b strings.Builder
	for _, path := range slices.Compact(files) {
		if info, err := os.Stat(path); err == nil && !slices.Contains(own, path) {
			fmt.Fprintf(&b, "%s %d %d\n", path, info.Size(), info.ModTime().UnixNano())
		}
	}
	account, _ := s.Account() // ask returns the error
	return fmt.Sprint(b.String(), optionsSeparator, s.runningOptions(), account)
}
