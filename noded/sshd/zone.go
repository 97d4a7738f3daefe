package sshd

import (
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

// environmentFiles are the files in which distributions set sshd's environment. The environment cannot
// be read from the running process, because sshd overwrites that memory with its process title.
var environmentFiles = []string{
	"/etc/systemd/system.conf", "/etc/systemd/system.conf.d/*.conf",
	"/etc/systemd/system/ssh.service", "/etc/systemd/system/sshd.service",
	"/etc/systemd/system/ssh.service.d/*.conf", "/etc/systemd/system/sshd.service.d/*.conf",
	"/etc/default/ssh", "/etc/sysconfig/sshd", "/etc/conf.d/sshd",
}

var setsZone = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+|(?:Default)?Environment=(?:.*[ \t])?)?["']?TZ=["']?([^"'\s]*)`)
})

// Zone returns the time zone in which sshd would interpret the expiry times in authorized_keys for a
// login that begins now. OpenSSH before 9.1 interprets them as local time.
func (s *Server) Zone() *time.Location {
	if name, ok := s.zoneOfEnvironment(); ok {
		zone, err := sshkeys.ZoneOf(name)
		if err == nil {
			return zone
		}
		s.cfg.Log.Warn("the time zone of sshd is not understood; the machine's is used", zap.Error(err))
	}

	zone, err := sshkeys.Zone(s.localtime())
	if err != nil {
		s.cfg.Log.Warn("the machine's time zone is not known; that of noded's start is used", zap.Error(err))
		return time.Local
	}
	return zone
}

// zoneOfEnvironment returns the value that environmentFiles give to sshd's TZ variable. If it is set
// several times, the last value wins.
func (s *Server) zoneOfEnvironment() (name string, ok bool) {
	for _, pattern := range environmentFiles {
		paths, _ := filepath.Glob(s.cfg.Paths.In(pattern))
		for _, path := range paths {
			text, _ := os.ReadFile(path)
			if all := setsZone().FindAllSubmatch(text, -1); len(all) > 0 {
				name, ok = string(all[len(all)-1][1]), true
			}
		}
	}
	return name, ok
}

// localtime returns the file that sets the machine's time zone.
func (s *Server) localtime() string {
	if own := s.cfg.Paths.In("/etc/localtime"); atomicfile.Exists(own) {
		return own
	}
	return "/etc/localtime"
}
