package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"rolekey/tests/harness/promql"
	"rolekey/tests/harness/suite"
)

// TestAlertsSayWhatToDo: each alert has a name of its own, says what is wrong, and what
// to do.
func TestAlertsSayWhatToDo(t *testing.T) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert               string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, filepath.Join(root, promql.Alerts))), &file); err != nil || len(file.Groups) == 0 {
		t.Fatalf("%s: %v, %d groups", promql.Alerts, err, len(file.Groups))
	}
	names := map[string]bool{}
	for _, r := range file.Groups[0].Rules {
		if names[r.Alert] {
			t.Errorf("there are two alerts %s", r.Alert)
		}
		names[r.Alert] = true
		if r.Labels["severity"] == "" || r.Annotations["summary"] == "" || r.Annotations["action"] == "" {
			t.Errorf("alert %s lacks its severity, summary or action", r.Alert)
		}
	}
}

// TestQueriesUseMetricsThatExist: alerts and dashboard name metrics, labels and reasons
// that the daemons have. tests/upgrade compares them with running daemons.
func TestQueriesUseMetricsThatExist(t *testing.T) {
	known, reasons := metricLabels(t), constants(t, "cluster/errors.go", `(?m)^\tCode\w+ +Code = "(\w+)"`)
	for _, q := range queries(t) {
		series := q.Series()
		if len(series) == 0 {
			t.Errorf("%s uses no metric: %s", q.Where, q.Expr)
		}
		labels := []string{"instance", "job"} // Prometheus adds them
		for _, s := range series {
			has, ok := known[s.Metric]
			if !ok {
				t.Errorf("%s uses the metric %s, which does not exist", q.Where, s.Metric)
			}
			labels = append(labels, has...)
			for label, values := range s.Labels {
				if !slices.Contains(has, label) {
					t.Errorf("%s: %s has no label %s", q.Where, s.Metric, label)
				}
				for _, v := range values {
					if s.Metric == "rolekey_rpc_refusals_total" && !reasons[v] {
						t.Errorf("%s: no call is refused because of %s", q.Where, v)
					}
				}
			}
		}
		for _, l := range q.Groups() {
			if !slices.Contains(labels, l) {
				t.Errorf("%s uses the label %s, which none of its metrics has", q.Where, l)
			}
		}
	}
}

func queries(t *testing.T) []promql.Query {
	t.Helper()
	all, err := promql.Queries(root)
	if err != nil || len(all) < 30 {
		t.Fatalf("found %d queries: %v", len(all), err)
	}
	return all
}

// metricLabels returns the labels of each metric, with those of other programs.
func metricLabels(t *testing.T) map[string][]string {
	t.Helper()
	known := map[string][]string{"process_resident_memory_bytes": nil, "ALERTS": {"alertname", "alertstate", "severity"}}
	for name := range metrics(t) {
		known[name] = nil
	}
	declared := regexp.MustCompile(`\b(?:Gauge|Counter)\("(\w+)",(?:\+?\s+(?:"[^"]*"|\x60[^\x60]*\x60))+((?:,\s+"\w+")+)\)`)
	for _, path := range metricSources {
		for _, m := range declared.FindAllStringSubmatch(read(t, filepath.Join(root, path)), -1) {
			known[m[1]] = regexp.MustCompile(`\w+`).FindAllString(m[2], -1)
		}
	}
	return known
}

// TestQueriesAreUnderstood: Prometheus accepts the expressions of the dashboard.
func TestQueriesAreUnderstood(t *testing.T) {
	text := "groups:\n- name: dashboard\n  rules:\n"
	for i, q := range queries(t) {
		text += fmt.Sprintf("  - {record: 'query_%d', expr: %q}\n", i, strings.ReplaceAll(q.Expr, "$__rate_interval", "1m"))
	}
	path := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", path)
}

// TestAlertsFireInTime: they do not fire in normal operation, and fire well before an outage.
func TestAlertsFireInTime(t *testing.T) {
	suite.Require(t, suite.Slow)
	promtool(t, "test", "rules", filepath.Join(root, "tools/monitoring/rolekey.rules.test.yml"))
}

// TestAlertsOfAge: an old verify raises an alert. So does an old or unknown backup, but only after its
// rule has been uncommented.
func TestAlertsOfAge(t *testing.T) {
	suite.Require(t, suite.Slow)
	if slices.ContainsFunc(queries(t), func(q promql.Query) bool { return q.Where == "alert RolekeyBackupOld" }) {
		t.Error("sites without a daily backup get the alert about backups")
	}

	const tests = "rolekey.ages.test.yml"
	commentedRule := regexp.MustCompile(`(?m)^  # (- alert: |  )`)
	dir := t.TempDir()
	for name, text := range map[string]string{
		filepath.Base(promql.Alerts): commentedRule.ReplaceAllString(read(t, filepath.Join(root, promql.Alerts)), "  $1"),
		tests:                        read(t, filepath.Join(root, "tools/monitoring", tests)),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	promtool(t, "test", "rules", filepath.Join(dir, tests))
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	program, err := exec.LookPath("promtool")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
