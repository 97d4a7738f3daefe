package sshd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
	"rolekey/sshkeys"
)

// SelectSuperseded returns those of the key files that the running sshd is known not to need: it has
// read the configuration that set describes, and there every login that reads the file also reads a
// target. In doubt it returns none.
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

// isInForce reports whether every listener has read its configuration since that was changed, and
// set describes it. An sshd that starts later, as for each connection, reads it anyway.
func (s *Server) isInForce(set *Settings) bool {
	loads, known := s.listLoadTimes(set.PidFile())
	if len(loads) == 0 && s.mayHaveUnknownOptions() {
		return false
	}
	changed := s.findLastChange(set)
	now := time.Now()
	stale := slices.ContainsFunc(loads, func(at time.Time) bool { return !at.After(changed) || at.After(now) })
	return known && !stale && set.Answer == s.answers && s.stamp == s.newStamp()
}

// listLoadTimes returns for each listener a time at which it has read its configuration: that of its
// pid file, which a reload writes again, or else its start.
func (s *Server) listLoadTimes(pidFile string) (times []time.Time, known bool) {
	all, err := proctable.System.ListInvolved(proctable.BeginFull())
	named, _ := listener(pidFile)
	boot := time.Now().Add(-processes.SinceBoot())
	ownMachine := s.cfg.Paths.Root == ""
	for _, p := range all {
		listens := !p.ServesConnection() && processes.System.IsOwnSSHD(p)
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
	// Where nodes share a machine, only a pid file can show that this node has no listener.
	return times, err == nil && (ownMachine || pidFile != "" || len(times) > 0)
}

func isInContainer(pid int) bool {
	own, errOwn := os.Readlink(filepath.Join(string(processes.System), "self/ns/pid"))
	theirs, err := os.Readlink(processes.System.File(pid, "ns/pid"))
	return errOwn == nil && err == nil && theirs != own
}

// findLastChange returns when sshd's program or configuration was changed last. It goes by the times
// of the inodes, because a copy or a rename may keep an old time of modification.
func (s *Server) findLastChange(set *Settings) (last time.Time) {
	paths := []string{s.programPath()}
	for _, pattern := range s.configFiles(set) {
		found := sshkeys.ExpandPattern(pattern)
		paths = append(paths, found...)
		if len(found) == 0 || sshkeys.IsPattern(pattern) {
			paths = append(paths, sshkeys.ExpandPattern(filepath.Dir(pattern))...) // a file may have been deleted
		}
	}
	for _, path := range paths {
		for _, info := range statWithLinks(path) {
			if st, ok := info.Sys().(*syscall.Stat_t); ok && time.Unix(st.Ctim.Unix()).After(last) {
				last = time.Unix(st.Ctim.Unix())
			}
		}
	}
	return last
}

// statWithLinks describes a file, and the symbolic links in its path.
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
