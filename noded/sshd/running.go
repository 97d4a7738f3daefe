package sshd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rolekey/noded/system"
	"rolekey/sshkeys"
)

// SelectSuperseded returns those of the given key files from which the cluster's keys can be removed,
// because the running sshd finds the keys elsewhere.
//
// Two conditions must hold for such a file. sshd must have loaded the given settings. And whenever sshd
// reads the file for a login, it must also read one of set.Targets, the files that get the cluster's
// keys. If the conditions cannot be checked, the result is nil.
func (s *Server) SelectSuperseded(ctx context.Context, set *Settings, paths []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(paths) == 0 || !set.Told() || s.problem != nil || !s.isInForce(set) {
		return nil
	}

	answers, err := s.askAboutAnybody(ctx, set)
	if err != nil {
		return nil
	}

	served := false
	paths = slices.Clone(paths)
	for _, c := range answers {
		reads := func(path string) bool { return c.ReadsFile(set.Account, set.version, path) }
		if slices.ContainsFunc(set.Targets, func(f sshkeys.File) bool { return reads(f.Path) }) {
			served = true
		} else {
			paths = slices.DeleteFunc(paths, reads)
		}
	}

	if !served {
		return nil
	}
	return paths
}

// isInForce reports whether sshd runs with the given settings. The settings must match sshd's current
// configuration, and every listening sshd must have started or reloaded since that configuration last
// changed. An sshd that starts later, such as one per connection, reads the current configuration
// anyway.
func (s *Server) isInForce(set *Settings) bool {
	loads, known := s.listLoadTimes(set.PidFile())
	if len(loads) == 0 && s.mayHaveUnknownOptions() {
		return false
	}
	changed := s.findLastChange(set)
	now := time.Now()
	stale := slices.ContainsFunc(loads, func(at time.Time) bool { return !at.After(changed) || at.After(now) })
	return known && !stale && set.Answer == s.answers && s.fingerprint == s.newFingerprint()
}

// listLoadTimes returns, for each listening sshd, a time at which it read its configuration. That is
// the modification time of its pid file, which a reload rewrites, or else the start of the process.
// known is false if the list may be incomplete.
func (s *Server) listLoadTimes(pidFile string) (times []time.Time, known bool) {
	all, err := system.Processes.ListInvolved(system.BeginFull())
	named, _ := listener(pidFile)
	boot := time.Now().Add(-system.SinceBoot())
	ownMachine := s.cfg.Paths.Root == ""

	for _, p := range all {
		listens := !p.ServesConnection() && system.Proc.IsOwnSSHD(p)
		if p.PID == named {
			if info, err := os.Stat(pidFile); err == nil {
				times = append(times, info.ModTime())
				continue
			}
		} else if !listens || isInContainer(p.PID) || (!ownMachine && !strings.Contains(p.Title, s.ConfigFile())) {
			continue
		}
		times = append(times, boot.Add(p.Began))
	}

	// If several nodes share the machine, an empty list is reliable only if this node's sshd is
	// configured to write a pid file.
	return times, err == nil && (ownMachine || pidFile != "" || len(times) > 0)
}

func isInContainer(pid int) bool {
	own, errOwn := os.Readlink(filepath.Join(string(system.Proc), "self/ns/pid"))
	theirs, err := os.Readlink(system.Proc.File(pid, "ns/pid"))
	return errOwn == nil && err == nil && theirs != own
}

// findLastChange returns when sshd's program or configuration last changed. It uses inode change times,
// because a copy or a rename may preserve an old modification time.
func (s *Server) findLastChange(set *Settings) (last time.Time) {
	paths := []string{s.programPath()}
	for _, pattern := range s.configFiles(set) {
		found := sshkeys.ExpandPattern(pattern)
		paths = append(paths, found...)
		if len(found) == 0 || sshkeys.IsPattern(pattern) {
			// Check the directory, too, because only its time shows that a file was deleted.
			paths = append(paths, sshkeys.ExpandPattern(filepath.Dir(pattern))...)
		}
	}

	for _, path := range paths {
		for _, info := range statWithLinks(path) {
			if changed := readChangeTime(info); changed.After(last) {
				last = changed
			}
		}
	}
	return last
}

// statWithLinks returns the FileInfo of the file at path, and of each symbolic link among the
// components of path.
func statWithLinks(path string) (list []os.FileInfo) {
	if info, err := os.Stat(path); err == nil {
		list = append(list, info)
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Lstat(path); err == nil && info.Mode()&os.ModeSymlink != 0 {
			list = append(list, info)
		}
	}
	return list
}
