package sshd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ConfigFile returns the path of sshd's main configuration file, sshd_config.
func (s *Server) ConfigFile() string {
	return cmp.Or(s.cfg.Overrides.SSHDConfig, s.cfg.Paths.SSHDConfig())
}

// configFiles returns glob patterns for sshd's configuration files. The parameter set is nil if
// sshd has not been queried successfully yet; the result then has only the usual locations.
func (s *Server) configFiles(set *Settings) []string {
	main := s.ConfigFile()
	patterns := []string{main, main + ".d/*"} // most systems keep their drop-ins in this directory
	if set != nil {
		patterns = append(patterns, set.conf.Files()...)
	}
	return patterns
}

// Files returns glob patterns for the files on which the given settings depend, and for the files that
// sshd reads keys from.
func (s *Server) Files(set *Settings) []string {
	files := append(s.configFiles(set), set.Reads()...)
	if !set.Options.ExpiryZ {
		files = append(files, s.localtime())
	}
	return files
}

// optionsSeparator divides the result of newStamp in two: the file metadata comes before it, sshd's
// options and the account after it.
const optionsSeparator = "\x00"

// newStamp returns a fingerprint for detecting changes to sshd's program, configuration files, host
// keys and options, and to the managed account. It ignores the drop-ins that noded itself writes.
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

	account, _ := s.Account() // Server.ask reports this error
	return fmt.Sprint(b.String(), optionsSeparator, s.runningOptions(), account)
}
