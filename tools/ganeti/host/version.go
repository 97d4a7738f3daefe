package host

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
)

// ganetiLibrary is the symbolic link to the Python library of the active Ganeti version.
const ganetiLibrary = "/etc/ganeti/share"

var (
	knownGaneti    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^3\.[01]\.[0-9]+(~rc[0-9]+)?$`) })
	releaseVersion = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^RELEASE_VERSION = "([^"\n]{1,40})"`) })
	openSSHVersion = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`OpenSSH_([0-9]+\.[0-9]+)`) })
)

// CheckVersion returns an error unless ganetiVersion is supported. Rolekey depends on Ganeti's files,
// ssh options and internal library, which may differ in other versions.
func CheckVersion(ganetiVersion string) error {
	if ganetiVersion == "" {
		return errors.New("the version of Ganeti is not known, because its library is not in " + ganetiLibrary)
	}
	if !knownGaneti().MatchString(ganetiVersion) {
		return fmt.Errorf("version %.40q of Ganeti is not known; Rolekey works beside 3.0.x and 3.1.x", ganetiVersion)
	}
	return nil
}

// readGanetiVersion returns the installed version of Ganeti, or "" if Ganeti is not installed.
func (l *Local) readGanetiVersion() (string, error) {
	text, err := readOptional(l.layout.In(ganetiLibrary + "/ganeti/_constants.py"))
	return findGroup(releaseVersion(), string(text)), err
}

// readOpenSSHVersion returns the version of the ssh client, such as "9.2", or "" if ssh is missing or
// is not OpenSSH.
func readOpenSSHVersion(ctx context.Context) string {
	r, _ := runProgram(ctx, "ssh", "-V")
	return findGroup(openSSHVersion(), r.Stderr)
}

// checkPinSupport returns an error if the OpenSSH version is older than 8.5. Such versions lack
// KnownHostsCommand, and would reject the file of pinned host keys as a syntax error.
func checkPinSupport(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil || major < 8 || (major == 8 && minor < 5) {
		return fmt.Errorf("pinned host keys need the ssh of OpenSSH 8.5 or later, and this machine has %q", version)
	}
	return nil
}

func findGroup(form *regexp.Regexp, text string) string {
	if m := form.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}
