// Package buildinfo returns the version of the running program. It is safe for concurrent use.
//
// The file VERSION contains the version of the source tree. If that version ends in "dev", the time of
// the commit is appended. tools/install/package/version.sh applies the same rule for the Makefile.
package buildinfo

import (
	_ "embed"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"
)

// version is set by the Makefile: -ldflags "-X rolekey/internal/buildinfo.version=$(VERSION)".
var version string

//go:embed VERSION
var sourceVersion string

// archiveTime is the commit time in Unix seconds, if this source tree was exported by "git archive".
//
//go:embed archivetime
var archiveTime string

// Version returns the version that the Makefile set at link time. If it set none, the version is
// derived from the embedded VERSION file.
func Version() string {
	if version != "" {
		return version
	}
	return ownSourceVersion()
}

var ownSourceVersion = sync.OnceValue(func() string {
	var settings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		settings = info.Settings
	}
	return formatVersion(sourceVersion, findCommitTime(archiveTime, settings))
})

// findCommitTime returns the time of the source tree's commit. It prefers the parameter archived, a
// timestamp that "git archive" fills in, and falls back to Go's build settings. If both lack a time,
// the result is zero.
func findCommitTime(archived string, settings []debug.BuildSetting) time.Time {
	if seconds, err := strconv.ParseInt(strings.TrimSpace(archived), 10, 64); err == nil {
		return time.Unix(seconds, 0)
	}
	for _, s := range settings {
		if at, err := time.Parse(time.RFC3339, s.Value); s.Key == "vcs.time" && err == nil {
			return at
		}
	}
	return time.Time{}
}

func formatVersion(file string, committed time.Time) string {
	v := strings.TrimSpace(file)
	if !strings.HasSuffix(v, "dev") || committed.IsZero() {
		return v
	}
	return v + "." + committed.UTC().Format("20060102150405")
}
