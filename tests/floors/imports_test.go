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
		{"noded/sshfiles", "noded/sshfiles", false, "mechanisms is below tasks"},
		{"masterd/consensus", "masterd/state", false, ""},
		{"masterd/state", "masterd/consensus", false, "state is below storage"},
		{"masterd/recovery", "masterd", false, "storage is below daemon"},
		{"masterd/rapi/wire", "masterd/state", false, "formats is below state"},
		{"masterd/rapi", "masterd/ops", false, ""},
		{"masterd/rapi", "masterd/engine", false, "API is below engine"},
		{"masterd/engine", "masterd/jobs", false, "engine is below operations"},
		{"masterd/jobs", "masterd/leader", false, "operations is below leader"},
		{"tools/console", "tools/cli/core", false, "libraries is below commands"},
		{"tools/cli/nodes", "tools/cli", false, "commands is below programs"},
		{"internal/safetext", "internal/report/finding", false, "basics is below findings"},

		// New packages.
		{"noded/sshfiles", "noded/internal/extra", false, ""},
		{"noded/internal/extra", "noded/sshd", false, ""},
		{"masterd/internal/extra", "internal/safetext", false, ""},
		{"masterd/ops/extra", "masterd/engine", false, ""},
		{"masterd/internal/opsextra", "masterd/engine", false, "logic is below engine"},
		{"noded/internal/extra", "noded", false, "below daemon"},

		// Restrictions.
		{"masterd", "masterd/recovery", false, ""},
		{"masterd/vault", "masterd/vault", false, ""},
		{"masterd/leader", "masterd/vault", true, ""},
		{"masterd/leader", "masterd/vault", false, "restricted"},
		{"masterd/leader", "masterd/recovery", false, "restricted"},
		{"masterd/leader", "masterd/rapi", false, "restricted"},
		{"masterd/rapi", "masterd/consensus", false, "restricted"},
		{"masterd/jobs", "masterd/signer", false, "restricted"},
		{"noded/internal/extra", "noded/rootkey", false, "restricted"},
		{"noded/services", "noded/sshfiles", false, "restricted"},
		{"noded/services", "noded/hooks", false, "restricted"},
		{"tools/cli", "masterd", false, "restricted"},

		// Support for tests.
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

// A package that is renamed must not silently lose its rule.
func TestRulesNameExistingPackages(t *testing.T) {
	patterns := slices.Clone(developerTools)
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
