package floors

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestCheckImport(t *testing.T) {
	for _, c := range []struct {
		from, to string
		inTest   bool
		refusal  string // a part of the error; empty if the import is allowed
	}{
		// Floors.
		{"tools/noded", "noded", false, ""},
		{"masterd", "rpc", false, ""},
		{"candmap", "internal/task", false, ""},
		{"internal/paths", "cluster", false, ""},
		{"tests/e2e", "masterd", false, ""},
		{"candmap", "pki", true, ""},
		{"candmap", "pki", false, "same floor"},
		{"noded", "masterd/state", false, "same floor"},
		{"candmap", "rpc", true, "higher floor"},
		{"cluster", "candmap", false, "higher floor"},
		{"internal/paths", "candmap", true, "higher floor"},
		{"extra", "cluster", false, "no floor"},
		{"rpc", "extra", false, "no floor"},

		// Layers.
		{"noded/rootkey", "noded/rootkey", true, ""},
		{"noded/rootkey", "noded", true, "machine is below daemon"},
		{"noded/rootkey", "noded/masterip", false, "machine is below mechanisms"},
		{"noded/sshfiles", "noded/reach", false, "mechanisms is below tasks"},
		{"masterd/consensus", "masterd/state", false, ""},
		{"masterd/state", "masterd/consensus", false, "state is below storage"},
		{"masterd/recovery", "masterd", false, "storage is below daemon"},
		{"masterd/rapi/wire", "masterd/state", false, "formats is below state"},
		{"masterd/rapi", "masterd/ops", false, ""},
		{"masterd/rapi", "masterd/engine", false, "API is below engine"},
		{"masterd/engine", "masterd/jobs", false, "engine is below jobs"},
		{"masterd/jobs", "masterd/leader", false, "jobs is below leader"},
		{"tools/console", "tools/cli/core", false, "libraries is below commands"},
		{"tools/cli/nodes", "tools/cli", false, "commands is below programs"},
		{"internal/safetext", "internal/report/finding", false, "basics is below findings"},

		// New packages.
		{"noded/sshfiles", "noded/extra", false, ""},
		{"noded/extra", "noded/sshd", false, ""},
		{"masterd/extra", "internal/safetext", false, ""},
		{"masterd/rapi/extra", "masterd/ops", false, ""},
		{"masterd/rapiextra", "masterd/ops", false, "logic is below API"},
		{"tools/extra", "tools/cli/core", false, "libraries is below commands"},
		{"noded/extra", "noded", false, "below daemon"},

		// Restrictions.
		{"masterd", "masterd/recovery", false, ""},
		{"masterd/consensus", "masterd/signer", false, ""},
		{"masterd/leader", "masterd/vault", true, ""},
		{"masterd/leader", "masterd/vault", false, "restricted"},
		{"masterd/leader", "masterd/recovery", false, "restricted"},
		{"masterd/leader", "masterd/rapi", false, "restricted"},
		{"masterd/rapi", "masterd/consensus", false, "restricted"},
		{"masterd/jobs", "masterd/signer", false, "restricted"},
		{"noded/extra", "noded/rootkey", false, "restricted"},
		{"noded/services", "noded/sshfiles", false, "restricted"},
		{"noded/services", "noded/hooks", false, "restricted"},
		{"tools/cli", "masterd", false, "restricted"},

		// The daemons' packages in commands.
		{"tools/cli/people", "masterd/roles", false, ""},
		{"tools/cli/people", "masterd/access", true, ""},
		{"tools/cli/people", "masterd/access", false, "not open to commands"},
		{"tools/masterd", "masterd/engine", false, "not open to commands"},
		{"tools/noded", "noded/system", false, "not open to commands"},
		{"tools/cli/keys", "noded/identity", false, "restricted"},

		// Support for tests.
		{"rpc", "tests/harness/memnet", true, ""},
		{"tests/harness/memnet", "rpc", false, "higher floor"},
		{"noded/rootkey", "noded/sshdtest", true, ""},
		{"noded/rootkey", "noded/sshdtest", false, "support for tests"},
		{"rpc", "tests/harness/memnet", false, "support for tests"},
		{"tools/devcluster", "tests/harness/lab", false, ""},
		{"rpc", "tests/harness/vcluster", true, "higher floor"},
		{"tools/ganeti/rolesync", "tests/harness/vcluster", true, ""},
		{"tools/ganeti/rolesync", "tests/harness/vcluster", false, "support for tests"},
	} {
		err := checkImport(c.from, c.to, c.inTest)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s imports %s (in a test: %t): %v, want %q", c.from, c.to, c.inTest, err, c.refusal)
		}
	}
}

// Every restriction refuses each of its packages to every package that it does not name, whichever
// other rule may allow the import.
func TestRestrictionsRefuseAllOthers(t *testing.T) {
	for from := range in(load(t)) {
		for _, r := range restrictions {
			if isTestSupport(from) || matchesAny(from, r.importers) || matchesAny(from, r.packages) {
				continue
			}

			for _, to := range r.packages {
				if checkImport(from, to, false) == nil {
					t.Errorf("%s may import %s, although %s", from, to, r.why)
				}
			}
		}
	}
}

// The rules of this package replace Go's rule for folders named internal.
func TestNoInternalBelowTopLevel(t *testing.T) {
	for pkg := range in(load(t)) {
		if strings.Contains(pkg+"/", "/internal/") {
			t.Errorf("%s: put the package beside its subject, and restrict it in rules.go if necessary", pkg)
		}
	}
}

// A package that is renamed must not silently lose its rule.
func TestRulesNameExistingPackages(t *testing.T) {
	patterns := slices.Concat(developerTools, basicTestSupport, openToCommands, slices.Collect(maps.Keys(pure)))
	for _, stack := range layers {
		for _, l := range stack {
			patterns = append(patterns, l.packages...)
		}
	}
	for _, r := range restrictions {
		patterns = slices.Concat(patterns, r.packages, r.importers)
	}
	pkgs := slices.Collect(maps.Keys(in(load(t))))
	for _, pattern := range patterns {
		if !slices.ContainsFunc(pkgs, func(pkg string) bool { return matchesPattern(pkg, pattern) }) {
			t.Errorf("%s in rules.go matches no package", pattern)
		}
	}
}
