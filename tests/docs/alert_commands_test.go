package docs

import (
	"path/filepath"
	"regexp"
	"testing"

	"rolekey/tests/harness/promql"
)

// TestAlertsNameNoProgramOfGaneti: all sites use the same files, and beside Ganeti a gnt-node from an
// alert would change the wrong cluster.
func TestAlertsNameNoProgramOfGaneti(t *testing.T) {
	shortName := regexp.MustCompile(`gnt-(cluster|node|job).*`)
	for _, file := range []string{promql.Alerts, promql.Dashboard} {
		for _, found := range shortName.FindAllString(read(t, filepath.Join(root, file)), -1) {
			t.Errorf("%s: got %s, want the long name, such as rolekey node", file, found)
		}
	}
}
