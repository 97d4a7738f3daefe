package teamfile

import (
	"fmt"
	"strings"
	"time"
	"unicode"
)

// Format returns the text of a team file with one TOML table for each of the given people.
func Format(people []Person) string {
	tables := make([]string, len(people))
	for i, p := range people {
		tables[i] = formatPerson(p)
	}
	return strings.Join(tables, "\n")
}

func formatPerson(p Person) string {
	var b strings.Builder
	add := func(field, value string) { fmt.Fprintf(&b, "%s = %s\n", field, value) }

	fmt.Fprintf(&b, "[%s]\n", Place{Name: p.Name})
	if len(p.Keys) > 0 {
		add(FieldKeys, formatKeys(p.Keys))
	}
	if p.Recipient != "" {
		add(FieldRecipient, quoteText(p.Recipient))
	}
	if len(p.On) > 0 {
		add(FieldOn, formatList(p.On))
	}
	if len(p.From) > 0 {
		add(FieldFrom, formatList(p.From))
	}
	if !p.Until.IsZero() {
		add(FieldUntil, strings.TrimSuffix(p.Until.UTC().Format(time.RFC3339Nano), "T00:00:00Z"))
	}

	return b.String()
}

// formatKeys formats keys as a TOML list with one key per line, so that a diff shows which key changed.
func formatKeys(keys []Key) string {
	text := "[\n"
	for _, k := range keys {
		text += "  " + quoteText(k.String()) + ",\n"
	}
	return text + "]"
}

func formatList(list []string) string {
	quoted := make([]string, len(list))
	for i, text := range list {
		quoted[i] = quoteText(text)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// quoteText quotes text as a TOML basic string, escaping all non-printable characters.
func quoteText(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\U%08X`, r)
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}
