// Package promql reads which series the alerts and the dashboard in tools/monitoring need.
package promql

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Files with expressions, below the top folder.
const (
	Alerts    = "tools/monitoring/rolekey.rules.yml"
	Dashboard = "tools/monitoring/rolekey.dashboard.json"
)

// Query is an expression of an alert or a panel.
type Query struct {
	Where string // the name of the alert or panel
	Expr  string
	Text  string // it shows labels of the result
}

// Queries returns all expressions in the repository whose top folder is given.
func Queries(top string) ([]Query, error) {
	alerts, err := alerts(filepath.Join(top, Alerts))
	if err != nil {
		return nil, err
	}
	panels, err := panels(filepath.Join(top, Dashboard))
	return append(alerts, panels...), err
}

func alerts(path string) (out []Query, err error) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations map[string]string
			}
		}
	}
	if err = load(path, yaml.Unmarshal, &file); err != nil {
		return nil, err
	}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			out = append(out, Query{"alert " + r.Alert, r.Expr, r.Annotations["summary"] + r.Annotations["action"]})
		}
	}
	return out, nil
}

func panels(path string) (out []Query, err error) {
	var file struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	if err = load(path, json.Unmarshal, &file); err != nil {
		return nil, err
	}
	for _, p := range file.Panels {
		for _, t := range p.Targets {
			out = append(out, Query{"panel " + p.Title, t.Expr, t.LegendFormat})
		}
	}
	return out, nil
}

func load(path string, decode func([]byte, any) error, to any) error {
	text, err := os.ReadFile(path)
	if err == nil {
		err = decode(text, to)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// Series is what a selector asks for.
type Series struct {
	Metric string
	Labels map[string][]string // the values that it names; a pattern such as a|b names two
}

var (
	selector = regexp.MustCompile(`\b((?:rolekey|process)_\w+|ALERTS)\b(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)\s*(?:=~|!~|!=|=)\s*"([^"]*)"`)
	grouping = regexp.MustCompile(`\b(?:by|without|on|ignoring|group_left|group_right)\s*\(([^)]*)\)`)
	counted  = regexp.MustCompile(`count_values\("(\w+)"`)
	shown    = regexp.MustCompile(`\{\{\s*(?:\$labels\.)?(\w+)`)
)

// Series returns what the selectors of the expression ask for.
func (q Query) Series() (out []Series) {
	for _, m := range selector.FindAllStringSubmatch(q.Expr, -1) {
		s := Series{m[1], map[string][]string{}}
		for _, l := range matcher.FindAllStringSubmatch(m[2], -1) {
			s.Labels[l[1]] = strings.Split(l[2], "|")
		}
		out = append(out, s)
	}
	return out
}

// Groups returns the labels by which the expression groups or matches series, and those
// that its text shows.
func (q Query) Groups() (out []string) {
	for _, m := range grouping.FindAllStringSubmatch(q.Expr, -1) {
		out = append(out, strings.FieldsFunc(m[1], func(r rune) bool { return r == ',' || r == ' ' })...)
	}
	for _, m := range shown.FindAllStringSubmatch(q.Text, -1) {
		out = append(out, m[1])
	}
	made := counted.FindStringSubmatch(q.Expr)
	return slices.DeleteFunc(out, func(l string) bool { return made != nil && l == made[1] })
}

// Missing says what of the series is not in the text of /metrics pages; "" is nothing.
func (s Series) Missing(pages string) string {
	if !strings.Contains(pages, "\n"+s.Metric+" ") && !strings.Contains(pages, "\n"+s.Metric+"{") {
		return s.Metric
	}
	for label, values := range s.Labels {
		for _, v := range values {
			want := regexp.MustCompile(`(?m)^` + s.Metric + `\{(?:.*,)?` + label + `="` + regexp.QuoteMeta(v) + `"`)
			if !want.MatchString(pages) {
				return fmt.Sprintf("%s{%s=%q}", s.Metric, label, v)
			}
		}
	}
	return ""
}
