package output

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"rolekey/internal/safetext"
)

// Item is a line in Ganeti's YAML-like descriptions: a key with a value or with more
// items.
type Item struct {
	Key   string
	Value any // a text, []Item, or []string
}

// Switch is a value that a terminal shows as users type it, and a pipe gets as Ganeti prints it.
type Switch bool

// String implements fmt.Stringer.
func (s Switch) String() string {
	if s {
		return "True"
	}
	return "False"
}

// WriteItems prints a description.
func WriteItems(w io.Writer, items []Item) { writeIndented(w, adaptItems(w, items), "") }

func writeIndented(w io.Writer, items []Item, indent string) {
	for _, i := range items {
		switch v := i.Value.(type) {
		case []Item:
			fmt.Fprintf(w, "%s%s:\n", indent, i.Key)
			writeIndented(w, v, indent+"  ")
		case []string:
			if len(v) == 0 {
				fmt.Fprintf(w, "%s%s: []\n", indent, i.Key)
				continue
			}
			fmt.Fprintf(w, "%s%s:\n", indent, i.Key)
			for _, s := range v {
				fmt.Fprintf(w, "%s  - %s\n", indent, formatItemValue(s, indent+"  "))
			}
		default:
			fmt.Fprintf(w, "%s%s: %s\n", indent, i.Key, formatItemValue(v, indent))
		}
	}
}

// formatItemValue marks the continuation lines of a value, so that they do not look like items.
func formatItemValue(v any, indent string) string {
	return safetext.Block(fmt.Sprint(v), indent+"  | ")
}

// WriteList prints descriptions as the elements of a list.
func WriteList(w io.Writer, list [][]Item) {
	for _, items := range list {
		var text strings.Builder
		writeIndented(&text, adaptItems(w, items), "  ")
		fmt.Fprint(w, "- "+strings.TrimPrefix(text.String(), "  "))
	}
}

// adaptItems spells switches and empty lists for a terminal, and applies AdaptPhrase to the values that
// are sentences. A single word is data, such as a tag.
func adaptItems(w io.Writer, items []Item) []Item {
	if !IsTerminal(w) {
		return items
	}

	adapt := func(value string) string {
		if !strings.Contains(value, " ") {
			return value
		}
		return simplifyProse(value)
	}

	adapted := slices.Clone(items)
	for i, item := range items {
		switch v := item.Value.(type) {
		case Switch:
			adapted[i].Value = map[Switch]string{true: "yes", false: "no"}[v]
		case string:
			adapted[i].Value = adapt(v)
		case []Item:
			adapted[i].Value = adaptItems(w, v)
		case []string:
			values := make([]string, len(v))
			for j := range v {
				values[j] = adapt(v[j])
			}
			adapted[i].Value = values
			if len(v) == 0 {
				adapted[i].Value = "none"
			}
		}
	}

	return adapted
}
