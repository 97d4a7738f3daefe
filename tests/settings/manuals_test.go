package settings

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/settings"
)

// readSection returns the text of a file between two marks.
func readSection(t *testing.T, path, from, to string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, begins := strings.Cut(string(text), from)
	section, _, ends := strings.Cut(rest, to)
	if !begins || !ends {
		t.Fatalf("%s has no section from %q to %q", path, from, to)
	}
	return section
}

// formatValue writes a value as the manuals do: a duration in its largest whole unit, and one day
// as 24h unless the setting counts days.
func formatValue(s *settings.Setting, v settings.Value) string {
	const day = 24 * time.Hour
	switch d := v.Duration(); {
	case !s.IsDuration():
		return s.Format(v)
	case d%day == 0 && (d > day || s.Kind == settings.Days):
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", v.Number)
}

// makeRow returns the cells of a setting in the reference, without the link.
func makeRow(s *settings.Setting) []string {
	values, first := "", formatValue(s, s.Default)
	switch {
	case s.Kind == settings.Word:
		values = strings.Join(s.Words, ", ")
	case s.Kind == settings.Switch:
		values = "yes, no"
	case s.Kind == settings.Text:
		values, first = "text", "none"
	case s.Max == settings.Value{}:
		values, first = "by type", "by type"
	default:
		values = formatValue(s, s.Min) + " to " + formatValue(s, s.Max)
	}
	atInit := settings.FromBool(s.IsIn(settings.InInit)).Word
	access := map[settings.Access]string{settings.RootOnly: "no", settings.MayLower: "lower", settings.MayChange: "yes"}[s.RAPI]
	return []string{"``--" + s.Flag + "``", first, values, atInit, fmt.Sprint(s.Level), access}
}

func TestReferenceListsEverySetting(t *testing.T) {
	var got, want []string
	for line := range strings.Lines(readSection(t, "docs/reference.rst", "\nSettings of a cluster\n", "\nTimes and durations\n")) {
		if cells := regexp.MustCompile(`  +`).Split(line, -1); strings.HasPrefix(line, "``--") && len(cells) > 1 {
			got = append(got, strings.Join(cells[:len(cells)-1], " | "))
		}
	}
	for _, s := range settings.List() {
		want = append(want, strings.Join(makeRow(s), " | "))
	}
	for _, row := range want {
		if !slices.Contains(got, row) {
			t.Errorf("docs/reference.rst lacks the row: %s", row)
		}
	}
	for _, row := range got {
		if !slices.Contains(want, row) {
			t.Errorf("docs/reference.rst has a row that is not declared: %s", row)
		}
	}
}

// findOption returns the description of an option in a section of a man page, or "".
func findOption(section, flag string) string {
	return regexp.MustCompile(`(?m)^(?:-.*, )?--` + flag + `\b.*\n(?:(?:    .*)?\n)+`).FindString(section)
}

// TestManPageDescribesEverySetting: the page gives words, range and default under init, or under
// modify if init lacks the option.
func TestManPageDescribesEverySetting(t *testing.T) {
	const page = "man/gnt-cluster.8.rst"
	atInit, atModify := readSection(t, page, "\ninit\n---", "\nmodify\n---"), readSection(t, page, "\nmodify\n---", "\nqueue\n---")
	for _, s := range settings.List() {
		if !strings.Contains(atModify, "--"+s.Flag) || s.IsIn(settings.InInit) && !strings.Contains(atInit, s.Flag) {
			t.Errorf("%s lacks --%s under modify or init", page, s.Flag)
		}
		text := findOption(atInit, s.Flag) + findOption(atModify, s.Flag)
		text = strings.Join(strings.Fields(strings.ReplaceAll(text, "``", "")), " ")
		for _, phrase := range listPhrases(s) {
			if !strings.Contains(text, phrase) {
				t.Errorf("%s does not say %q about --%s", page, phrase, s.Flag)
			}
		}
	}
}

func listPhrases(s *settings.Setting) []string {
	first := formatValue(s, s.Default)
	switch {
	case s.Kind == settings.Word:
		return append([]string{first + " (default"}, s.Words...)
	case s.Kind == settings.Switch:
		return []string{"default is " + first}
	case s.Max != settings.Value{}:
		return []string{"default is " + first, "from " + formatValue(s, s.Min) + " to " + formatValue(s, s.Max)}
	}
	return nil
}
