package docs

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// isForUsers reports whether a page belongs to the users' manual.
func isForUsers(name string) bool {
	top, _, _ := strings.Cut(path.Dir(name), "/")
	describesCode := name == "docs/architecture.rst"
	return name == "README.rst" || top == "man" || top == "examples" || top == "docs" && !describesCode
}

var (
	history      = regexp.MustCompile(`(?i)(?:^|[\s(])0\.\d\.\d+(?:[^.\d]|\.\s)|\breleases?\s+0\.\d|\blevels?(?:\s+<[^>]*>` + "`_+" + `)?\s+\d+`)
	consoleBlock = regexp.MustCompile(`(?m)^\.\. code-block:: console\n(?:(?: .*)?\n)*`)
	directive    = regexp.MustCompile(`(?m)^.*\S +# *(?:repeat until|test:).*$`)
)

// The output of a command may show a version; the text around it may not.
func TestOnlyTheUpgradePageHasReleasesAndLevels(t *testing.T) {
	all := pages(t)
	if !history.MatchString(all["docs/upgrade.rst"].text) {
		t.Error("docs/upgrade.rst has no release or level; does the pattern still fit?")
	}
	for name, p := range all {
		if !isForUsers(name) || name == "docs/upgrade.rst" {
			continue
		}
		if found := history.FindAllString(consoleBlock.ReplaceAllString(p.text, ""), -1); found != nil {
			t.Errorf("%s has %q; releases and feature levels belong in docs/upgrade.rst", name, found)
		}
	}
}

func TestCommandsHaveNoTestDirectives(t *testing.T) {
	for name, p := range pages(t) {
		for _, line := range directive.FindAllString(p.text, -1) {
			t.Errorf("%s: move the directive into a comment before the block: %s", name, strings.TrimSpace(line))
		}
	}
}
