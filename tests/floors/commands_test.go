package floors

import (
	"slices"
	"strings"
	"testing"
)

// TestCommandSubjectsStayApart: the commands of one subject use the shared packages, and another
// subject only for a listed reason.
func TestCommandSubjectsStayApart(t *testing.T) {
	const folder = "tools/cli/"
	shared := []string{"clitest", "core", "jobresult"}
	reasons := map[[2]string]string{
		{"clusterwide", "keys"}:     "modify has the options of the lock",
		{"keys", "jobs"}:            "renew-crypto shows and cancels its job",
		{"people", "services"}:      "people have grants",
		{"recovery", "clusterwide"}: "restore sets a machine up as init does",
	}
	for _, s := range load(t) {
		from, isCommand := strings.CutPrefix(s.pkg, folder)
		for _, path := range imports(s) {
			_, to, found := strings.Cut(path, folder)
			if isCommand && found && to != from && !slices.Contains(shared, to) && reasons[[2]string{from, to}] == "" {
				t.Errorf("%s imports the commands of %s", s.pkg, to)
			}
		}
	}
}
