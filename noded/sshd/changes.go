package sshd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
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
	files := slices.Concat(s.configFiles(set), set.Reads(), []string{"/etc/passwd", "/etc/group", s.cfg.Paths.In("/etc/shadow")})
	files = append(files, set.revocationFiles...)
	if !set.Options.ExpiryZ {
		files = append(files, s.localtime())
	}
	return files
}

// optionsSeparator divides the result of newFingerprint in two: the file metadata comes before it, sshd's
// options and the account after it.
const optionsSeparator = "\x00"

// newFingerprint returns a text for detecting changes to sshd's program, configuration files, host keys,
// lists of revoked keys and options, and to the managed account, its groups and the lock on its password.
// It ignores the drop-ins that noded itself writes.
func (s *Server) newFingerprint() string {
	files := []string{s.programPath()}
	patterns := s.configFiles(s.found)
	slices.Sort(patterns)
	for _, p := range slices.Compact(patterns) {
		some, _ := filepath.Glob(p)
		files = append(files, some...)
	}
	if s.found != nil {
		for _, private := range s.found.conf.HostKey {
			files = append(files, private+".pub")
		}
		files = slices.Concat(files, s.cfg.Overrides.HostKeys, s.found.conf.ListRevocationFiles())
		if s.found.Logins != nil {
			files = append(files, s.found.revocationFiles...)
		}
	}

	own := []string{s.cfg.Paths.SSHDDropIn(), s.cfg.Paths.SSHDAuthInfo()}
	slices.Sort(files)
	var b strings.Builder
	for _, path := range slices.Compact(files) {
		if info, err := os.Stat(path); err == nil && !slices.Contains(own, path) {
			fmt.Fprintln(&b, path, info.Size(), info.ModTime().UnixNano(), readChangeTime(info).UnixNano())
		}
	}

	account, _ := s.Account() // Server.ask reports this error
	return fmt.Sprint(b.String(), optionsSeparator, s.runningOptions(), account, s.describeVisitor(account))
}

// readChangeTime returns the inode change time of a file. Unlike the modification time, it also changes
// when a file is replaced by a copy that preserves times.
func readChangeTime(info os.FileInfo) time.Time {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(st.Ctim.Unix())
	}
	return info.ModTime()
}

// Generation identifies the configuration with which sshd runs. It is comparable.
type Generation struct {
	answer int   // see Settings.Answer
	loaded int64 // modification time of the pid file, which sshd rewrites when it starts or reloads
}

// ReadGeneration returns a value that changes when the settings are read again, and when sshd starts or
// reloads. What sshd has answered under another Generation may be outdated.
func (s *Settings) ReadGeneration() Generation {
	g := Generation{answer: s.Answer}
	if info, err := os.Stat(s.PidFile()); err == nil {
		g.loaded = info.ModTime().UnixNano()
	}
	return g
}
