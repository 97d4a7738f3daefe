// Package prebuild builds what CI's tests with real daemons need. make test-all runs it with the unit
// tests, so that no build competes with a cluster. A test builds by itself whatever is missing here.
package prebuild

import (
	"slices"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

//testsum:norace these tests only run other programs
//testsum:noquick

// TestProgramsBuild has a subtest for each build, so that the results show its time.
func TestProgramsBuild(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	t.Run("shipped", func(t *testing.T) { checkout.Programs.MustBuild(t) })
	t.Run("lab", func(t *testing.T) { checkout.LabPrograms.MustBuild(t) })

	releases := upgrade.Releases()
	for _, release := range slices.Concat(releases[:1], releases[len(releases)-2:]) { // those that CI starts from
		t.Run(release.Version, func(t *testing.T) { upgrade.Programs(t, checkout.MustFindRoot(t), release.Version) })
	}

	t.Run("race", func(t *testing.T) {
		suite.RequirePrograms(t, "gcc")
		checkout.RacePrograms.MustBuild(t)
	})
}

func TestPackagesAndSystemsBuild(t *testing.T) {
	t.Parallel()
	machines.Deb(t)
	t.Run("Debian", func(t *testing.T) { machines.Debian13.Base(t) })
	t.Run("Debian with sudo", func(t *testing.T) { machines.Debian13.With("cron", "dbus-user-session", "sudo", "tmux").Base(t) })
}
