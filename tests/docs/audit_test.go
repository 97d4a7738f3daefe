package docs

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Acts are the constants from which the reference is generated, and nothing else.
func TestActsAreConstants(t *testing.T) {
	literal := regexp.MustCompile(`\bAct:\s*"|audit\.Act\(`)
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root && strings.HasPrefix(d.Name(), ".") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		// A search converts the names in queries and in logs to acts, but writes no log.
		isSearch := filepath.Base(filepath.Dir(path)) == "auditsearch" || strings.HasPrefix(d.Name(), "audit_search")
		if !isSearch && literal.MatchString(read(t, path)) {
			t.Errorf("%s makes an act up: add it to internal/report/audit/acts.go", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// metricSources are the files that declare metrics.
var metricSources = []string{"internal/monitor/common.go", "noded/metrics.go", "masterd/metrics.go"}

// metrics returns the names of all metrics.
func metrics(t *testing.T) map[string]bool {
	t.Helper()
	code := map[string]bool{}
	for _, path := range metricSources {
		for name := range constants(t, path, `\b(?:Gauge|Counter)\("(rolekey_\w+)"`) {
			code[name] = true
		}
	}
	return code
}
