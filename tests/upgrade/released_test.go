package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/masterd"
	"rolekey/noded"
	"rolekey/rpc"
)

// forReleases runs a test for each of the releases. While released.sh writes the lists of the release
// that ROLEKEY_RELEASED names, it runs for that one alone.
func forReleases(t *testing.T, releases []Release, test func(t *testing.T, r Release)) {
	t.Helper()
	for _, r := range releases {
		if !writing() || os.Getenv("ROLEKEY_RELEASED") == r.Version {
			t.Run(r.Version, func(t *testing.T) { test(t, r) })
		}
	}
}

// findPrevious returns the latest release, with which the daemons and clients of this checkout work.
func findPrevious() Release {
	all := Releases()
	return all[len(all)-1]
}

// listSince returns the release with this version, and all later ones.
func listSince(version string) []Release {
	all := Releases()
	return all[slices.IndexFunc(all, func(r Release) bool { return r.Version == version }):]
}

// firstPromised is the oldest release whose commands, exit codes, JSON and remote API must keep working.
const firstPromised = "0.10.0"

func writing() bool { return os.Getenv("ROLEKEY_RELEASED") != "" }

// compare compares the current state with a list of what the release had. Every line of the list
// must still exist. For released.sh it writes the list.
func (r Release) compare(t *testing.T, name string, have []string) {
	t.Helper()
	have = slices.Compact(slices.Sorted(slices.Values(have)))
	if writing() {
		if err := os.WriteFile(filepath.Join("testdata", r.Version, name), []byte(strings.Join(have, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, line := range r.lines(t, name) {
		if _, ok := slices.BinarySearch(have, line); !ok {
			t.Errorf("released in %s, and not there any more: %s", r.Version, line)
		}
	}
}

// released compares the current state with a list of each release from firstPromised on.
func released(t *testing.T, name string, have []string) {
	t.Helper()
	forReleases(t, listSince(firstPromised), func(t *testing.T, r Release) { r.compare(t, name, have) })
}

// lines reads a list.
func (r Release) lines(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", r.Version, name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// TestReleasedCalls: nodes of this checkout and of the previous release find each other's methods, which must not
// require a higher tier than before.
func TestReleasedCalls(t *testing.T) {
	var have []string
	for daemon, methods := range map[string][]rpc.Method{"noded": rpc.NodedMethods(), "masterd": rpc.MasterdMethods()} {
		for _, m := range methods {
			for _, query := range []string{m.Query, ""} { // a caller may leave it out
				have = append(have, fmt.Sprintf("%s %s %s %s, query %q, for tier %v, stale %t", daemon, m.Name, m.Verb, m.Path, query, m.Tier, m.Stale))
			}
		}
	}
	forReleases(t, []Release{findPrevious()}, func(t *testing.T, r Release) { r.compare(t, "rpc", have) })
}

// TestReleasedConfiguration: configuration files with all old keys are accepted and have
// the same meaning.
func TestReleasedConfiguration(t *testing.T) { forReleases(t, Releases(), checkConfiguration) }

func checkConfiguration(t *testing.T, r Release) {
	at := paths.Layout{Root: t.TempDir()}
	for path, name := range map[string]string{at.NodedConfig(): "noded.toml", at.MasterdConfig(): "masterd.toml"} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.Join(r.lines(t, name), "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	n, err := noded.LoadConfig(at)
	if err != nil {
		t.Fatal(err)
	}
	m, err := masterd.LoadConfig(at)
	if err != nil {
		t.Fatal(err)
	}
	p, ssh := n.Ports, n.SSH
	r.compare(t, "configuration", []string{
		fmt.Sprint("masterd: ", m.Addresses, m.LogLevel, m.MetricsAddress),
		fmt.Sprint("noded: ", n.Addresses, n.LogLevel, n.MetricsAddress),
		fmt.Sprint("ports: ", p.Noded, p.Masterd, p.Gossip, p.RAPI, p.SSH),
		fmt.Sprintf("ssh: %s %s %s %s %s %s %s", ssh.AuthorizedKeys, ssh.KnownHosts, ssh.User, ssh.Home, ssh.HostKeys, ssh.SSHD, ssh.SSHDConfig),
	})
}
