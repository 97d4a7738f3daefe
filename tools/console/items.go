package console

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"rolekey/internal/safetext"
)

// Item is one entry in the YAML-like output format of Ganeti's info commands: a key with either a value
// or nested items.
type Item struct {
	Key   string
	Value any // []Item, []string, or a single value to print with fmt.Sprint
}

// Switch is a boolean Item value. On a terminal it is shown as "yes" or "no", as users type it in
// options. Elsewhere it is printed as "True" or "False", as in Ganeti.
type Switch bool

// String implements fmt.Stringer.
func (s Switch) String() string {
	if s {
		return "True"
	}
	return "False"
}

// WriteItems prints items as indented "key: value" lines.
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

// formatItemValue formats the value of an Item. If the value has several lines, it prefixes the
// continuation lines with "|", so that they cannot be mistaken for items.
func formatItemValue(v any, indent string) string {
	return safetext.Block(fmt.Sprint(v), indent+"  | ")
}

// WriteList prints each group of items in list as one element of a YAML-like list.
func WriteList(w io.Writer, list [][]Item) {
	for _, items := range list {
		var text strings.Builder
		writeIndented(&text, adaptItems(w, items), "  ")
		fmt.Fprint(w, "- "+strings.TrimPrefix(text.String(), "  "))
	}
}

// adaptItems makes items more readable if w is a terminal. Switch values become "yes" or "no", empty
// lists become "none", and strings of several words are rewritten as by AdaptPhrase. A single word is
// left unchanged, because it is data, such as a tag.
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
