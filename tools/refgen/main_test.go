package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"

	"rolekey/internal/report/catalog"
	"rolekey/internal/report/finding"
	"rolekey/tools/help"
	"rolekey/tools/programs/trees"
)

//testsum:norace the package starts no goroutines
//testsum:readstree

func TestReferenceIsCurrent(t *testing.T) {
	t.Chdir("../..")
	pages, err := buildPages()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pages {
		if got, err := os.ReadFile(p.path); err != nil || string(got) != p.formatText() {
			t.Errorf("%s is stale or missing: run make reference", p.path)
		}
	}
	for _, pattern := range []string{"man/*.rst", "docs/reference/*.rst"} {
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			if !slices.ContainsFunc(pages, func(p *page) bool { return p.path == path }) {
				t.Errorf("%s is not generated", path)
			}
		}
	}
}

// Each description belongs to a command, and mentions only options that exist.
func TestDescriptionsMatchTheCommands(t *testing.T) {
	known := map[string]bool{}
	for queue := trees.BuildAll(); len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		known[queue[0].CommandPath()] = true
		queue[0].LocalFlags().VisitAll(func(f *pflag.Flag) { known["--"+f.Name] = true })
	}
	option := regexp.MustCompile(`--[a-z][a-z-]+`)
	for _, e := range help.ListDescriptions() {
		for _, name := range append(option.FindAllString(e.Text, -1), e.Command) {
			if !known[name] {
				t.Errorf("description of %s: %s does not exist", e.Command, name)
			}
		}
	}
}

func TestDefectsAreReported(t *testing.T) {
	src, err := parseSource(fstest.MapFS{"cluster/a.go": {Data: []byte(`package cluster
const Bare Code = "bare"
func warn(text string, code finding.Code) {}
func run() { warn("text", "by-call"); f := Finding{Code: "by-field"}; f.Code = "by-assignment" }`)}})
	if err != nil {
		t.Fatal(err)
	}
	p := buildErrorCodes(src)
	p.addCatalog(src, []catalog.Topic{{Title: "Old", Meanings: map[finding.Code]string{"gone": "Text."}}})
	got := fmt.Sprint(p.err, buildReasons(src).err, buildLimits(src).err)
	for _, want := range []string{
		"bare has no description", "by-call has no", "by-field has no", "by-assignment has no",
		"gone is never reported", "list was not found", "MaxNodes does not exist",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the defects lack %q:\n%s", want, got)
		}
	}
}

func TestConvertText(t *testing.T) {
	for plain, want := range map[string]string{
		`Give --a=b ("-") or /etc/x.`: "Give ``--a=b`` (``-``) or ``/etc/x``.",
		"gnt-* and ssh_port=N":        `gnt-\* and ssh\_port=N`,
		"See docs/a.rst#b-c.":         "See `docs/a.rst (b c) <../docs/a.rst#b-c>`__.",
		"- one\ntwo\n- three":         "- one two\n- three",
		"Run:\n\n  ls *":              "Run:\n\n::\n\n  ls *",
	} {
		if got := convertText(plain, "man/x.rst", ""); got != want {
			t.Errorf("%q: got %q, want %q", plain, got, want)
		}
	}
}
