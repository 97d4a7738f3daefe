package upgrade

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/suite"
)

// findNewestRelease returns the newest release that knows no higher feature level than this one.
func findNewestRelease(level int) (newest Release) {
	for _, r := range Releases() {
		if levels[r.Version] <= level {
			newest = r
		}
	}
	return newest
}

// limitCITo leaves the row of a release to make test-systems, unless it is the chosen one.
func limitCITo(t *testing.T, chosen, row Release) {
	t.Helper()
	suite.KeepInCI(t, row == chosen)
}

// forReleasesWithLevel runs a test on a cluster of four nodes of each release that knows a feature
// level. CI runs it for the newest.
func forReleasesWithLevel(t *testing.T, level int, test func(*lab)) {
	t.Helper()
	for _, r := range Releases() {
		if levels[r.Version] >= level {
			t.Run(r.Version, func(t *testing.T) {
				limitCITo(t, findNewestRelease(cluster.FeatureLevel), r)
				test(up(t, r, 4))
			})
		}
	}
}

// findPrevious returns the latest release, with which the daemons and clients of this checkout work.
func findPrevious() Release {
	all := Releases()
	return all[len(all)-1]
}
