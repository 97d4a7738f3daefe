package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"rolekey/internal/safetext"
	"rolekey/internal/usertext"
)

// printJSON prints a value as indented JSON.
func (a *app) printJSON(v any) error {
	v, err := a.marked(v)
	if err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err = enc.Encode(v); err == nil {
		_, err = a.out.Write(bytes.ToValidUTF8(b.Bytes(), []byte("\ufffd"))) // JSON from the server may contain invalid UTF-8
	}
	if err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return nil
}

// say prints a result. Only the format can contain line breaks; those in the arguments
// are escaped, because they may come from other nodes.
func (a *app) say(format string, args ...any) {
	fmt.Fprintf(a.out, format+"\n", safetext.Args(args)...)
}

// note prints additional information to standard error, escaped in the same way. If
// standard error is not a terminal, it is printed only if the command fails, because cron
// and monitoring treat any text there as a failure.
func (a *app) note(format string, args ...any) {
	fmt.Fprintf(a.notes, format+"\n", safetext.Args(args)...)
}

// warn prints a warning although the command succeeds.
func (a *app) warn(format string, args ...any) {
	fmt.Fprintf(a.err, format+"\n", safetext.Args(args)...)
}

// watched reports whether standard error is a terminal.
func (a *app) watched() bool {
	f, ok := safetext.Raw(a.err).(*os.File)
	return ok && terminalWidth(f) > 0
}

// bytes returns standard output for the output of programs on nodes. On a terminal it is
// escaped. In a pipe or a file it is unchanged.
func (a *app) bytes() io.Writer {
	if f, ok := safetext.Raw(a.out).(*os.File); ok && terminalWidth(f) > 0 {
		return a.out
	}
	return safetext.Plain(a.out)
}

// when formats a local time with its offset.
func when(t time.Time) string { return t.Local().Format(usertext.TimeLayout) }

// bound formats the time at which a node's trust ends.
func bound(t *time.Time) string {
	if t == nil {
		return "no bound"
	}
	return when(*t)
}

// yesNo formats a switch.
func yesNo(b bool) string {
	if b {
		return "True"
	}
	return "False"
}

// item is a line in Ganeti's YAML-like descriptions: a key with a value or with more
// items.
type item struct {
	key   string
	value any // a text, []item, or []string
}

// printItems prints items with indentation.
func printItems(w io.Writer, items []item, indent string) {
	for _, i := range items {
		switch v := i.value.(type) {
		case []item:
			fmt.Fprintf(w, "%s%s:\n", indent, i.key)
			printItems(w, v, indent+"  ")
		case []string:
			if len(v) == 0 {
				fmt.Fprintf(w, "%s%s: []\n", indent, i.key)
				continue
			}
			fmt.Fprintf(w, "%s%s:\n", indent, i.key)
			for _, s := range v {
				fmt.Fprintf(w, "%s  - %s\n", indent, value(s, indent+"  "))
			}
		default:
			fmt.Fprintf(w, "%s%s: %s\n", indent, i.key, value(v, indent))
		}
	}
}

// value marks the continuation lines of a value, so that they do not look like items.
func value(v any, indent string) string { return safetext.Block(fmt.Sprint(v), indent+"  | ") }

// printList prints descriptions as the elements of a list.
func printList(w io.Writer, list [][]item) {
	for _, items := range list {
		var text strings.Builder
		printItems(&text, items, "  ")
		fmt.Fprint(w, "- "+strings.TrimPrefix(text.String(), "  "))
	}
}

func toStrings[T ~string](list []T) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}
