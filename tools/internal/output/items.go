package output

import (
	"fmt"
	"io"
	"strings"

	"rolekey/internal/safetext"
)

// Item is a line in Ganeti's YAML-like descriptions: a key with a value or with more
// items.
type Item struct {
	Key   string
	Value any // a text, []Item, or []string
}

// WriteItems prints a description.
func WriteItems(w io.Writer, items []Item) { writeIndented(w, items, "") }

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
		writeIndented(&text, items, "  ")
		fmt.Fprint(w, "- "+strings.TrimPrefix(text.String(), "  "))
	}
}
