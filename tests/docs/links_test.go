package docs

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link      = regexp.MustCompile("<([^<>:`]*[^<>:`_])>`_|\\.\\. (?:image|figure):: (\\S+)")
	anchored  = regexp.MustCompile(`(?m)^(\S.*)\n(?:={2,}|-{2,}|~{2,}|\^{2,})$|^ *\.\. _([^:\n]+):$`)
	separator = regexp.MustCompile(`[^a-z0-9]+`)
)

// listAnchors returns the ids that docutils gives to the headings and labels of a page.
func listAnchors(text string) (ids []string) {
	for _, m := range anchored.FindAllStringSubmatch(text, -1) {
		id := separator.ReplaceAllString(strings.ToLower(m[1]+m[2]), "-")
		ids = append(ids, strings.TrimRight(strings.TrimLeft(id, "-0123456789"), "-"))
	}
	return ids
}

// canFollow reports whether the target of a link in the file from exists, with its anchor.
func canFollow(t *testing.T, from, target string) bool {
	t.Helper()
	file, anchor, _ := strings.Cut(target, "#")
	path := from
	if file != "" {
		path = filepath.Join(filepath.Dir(from), file)
	}
	return exists(path) && (anchor == "" || slices.Contains(listAnchors(read(t, path)), anchor))
}

func TestLinksLeadSomewhere(t *testing.T) {
	found := 0
	for name, p := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(p.text, -1) {
			found++
			if target := m[1] + m[2]; !canFollow(t, p.path, target) {
				t.Errorf("%s links to %s, which does not exist", name, target)
			}
		}
	}
	if found < 100 {
		t.Errorf("only %d links were found; does the pattern still fit?", found)
	}
}

// releasedPages are the pages in docs that the messages, units, configuration files, alert rules
// and openapi.yaml of each release were the first to name. Such files outlive an upgrade.
var releasedPages = map[string][]string{
	"0.1.0": {"audit.rst", "operations.rst", "rapi.rst"},
	"0.2.0": {"monitoring.rst", "reference.rst", "unlock.rst"},
	"0.3.0": {"administrators.rst#configuration-management", "ganeti.rst", "remaining-access.rst", "selinux.rst", "team-file.rst"},
	"0.4.0": {
		"administrators.rst", "automation.rst#run-commands-from-any-machine", "backup.rst#access-that-a-recovery-gives-back",
		"backup.rst#make-a-backup", "ganeti.rst#guarantee-and-limits", "grants.rst", "grants.rst#rotation", "nodes.rst",
		"rapi.rst#commands-from-a-workstation", "rapi.rst#users-and-administrators", "reference.rst#files",
		"reference.rst#times-and-durations", "reference/configuration.rst", "reference/error-codes.rst", "reference/findings.rst",
		"reference/remaining-reasons.rst", "reference/settings.rst", "remaining-access.rst#remove-a-person", "renewal.rst",
		"runbooks.rst#runbook-all-candidates-lost", "runbooks.rst#runbook-hostile-master", "runbooks.rst#runbook-lost-majority",
		"runbooks.rst#runbook-new-recovery-key", "scopes.rst", "scopes.rst#promote-a-node-that-has-left-a-scope",
		"scripting.rst#filters", "team-file.rst#file-format",
	},
	"0.5.0": {
		"administrators.rst#access-during-an-outage", "audit.rst#what-you-can-rely-on", "concepts.rst#leases",
		"ganeti.rst#an-older-configuration", "nodes.rst#clear-a-cloned-machine", "nodes.rst#how-many-candidates",
		"reference.rst#ports", "reference.rst#the-cluster-address", "reference/audit-events.rst", "reference/limits.rst",
		"remaining-access.rst#demote-or-remove-a-node", "scripting.rst#hooks", "ssh.rst#no-ssh-between-nodes",
		"ssh.rst#shared-key-files", "ssh.rst#ssh-between-nodes", "troubleshooting.rst#damaged-or-conflicting-maps",
		"troubleshooting.rst#there-is-no-master", "unlock.rst#turn-on-autolock", "upgrade.rst",
	},
	"0.6.0": {
		"architecture.rst", "index.rst", "limits.rst", "monitoring.rst#health", "monitoring.rst#metrics-and-health-checks",
		"remaining-access.rst#close-remaining-access",
	},
	"0.7.0": {"runbooks.rst"},
	"0.8.0": {"runbooks.rst#if-no-master-is-left"},
}

func TestPagesThatReleasesNameExist(t *testing.T) {
	for release, targets := range releasedPages {
		for _, target := range targets {
			if !canFollow(t, root+"/docs/index.rst", target) {
				t.Errorf("release %s names docs/%s; keep it, or let it point onward", release, target)
			}
		}
	}
}

var (
	shippedSource = regexp.MustCompile(`\.(?:go|sh|service|socket|timer|conf|toml|cil|ya?ml|json|js|html|j2)$`)
	goComment     = regexp.MustCompile(`(?m)^\s*//.*$`)
	namedPage     = regexp.MustCompile(`(?:\bdocs/|\b[Ss]ee )([a-z][a-z/-]*\.rst(?:#[a-z0-9-]+)?)`)
)

func TestPagesThatMessagesNameExist(t *testing.T) {
	found := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || slices.Contains([]string{"bin", "tests", "testdata", "vendor"}, d.Name())) {
			return fs.SkipDir
		}
		if d.IsDir() || !shippedSource.MatchString(path) || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		for _, m := range namedPage.FindAllStringSubmatch(goComment.ReplaceAllString(read(t, path), ""), -1) {
			found++
			if target := strings.TrimPrefix(m[1], "docs/"); !canFollow(t, root+"/docs/index.rst", target) {
				t.Errorf("%s names docs/%s, which does not exist", path, target)
			}
		}
		return nil
	})
	if err != nil || found < 10 {
		t.Errorf("found only %d names of pages: %v", found, err)
	}
}
