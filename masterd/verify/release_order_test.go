package verify

import "testing"

// TestReleasesSortAsPackagesDo: verify must not advise to install a development build over its release.
func TestReleasesSortAsPackagesDo(t *testing.T) {
	order := []string{
		"0.3.0", "0.4.0~dev", "0.4.0~dev.20261226213000", "0.4.0~dev.20270101000000", "0.4.0~rc1", "0.4.0~rc1.dev.20270105090000",
		"0.4.0", "0.4.0+local1", "0.4.1~dev.20270112080000", "0.10.0~dev.20280101000000",
	}
	for i, earlier := range order {
		for _, later := range order[i+1:] {
			if compareReleases(earlier, later) >= 0 || compareReleases(later, earlier) <= 0 {
				t.Errorf("%s is not before %s", earlier, later)
			}
		}
	}
}
