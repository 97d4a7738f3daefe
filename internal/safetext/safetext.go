// Package safetext makes untrusted text, such as that from nodes, hooks and files, safe to print on a
// terminal. The result cannot move the cursor, set the window title, change the reading direction, or
// add a line that looks like the program's own output.
//
// Unsafe characters are replaced by JSON-style escapes, such as \u001b for ESC, so a JSON document
// keeps its meaning. A byte that is not valid UTF-8 becomes an escape such as \xff. Escaping a text
// twice has the same result as escaping it once.
//
// The package also quotes words for a shell (QuoteWord), and limits the length of lists (JoinNames) and
// texts (CutText, Shorten). These functions do not replace unsafe characters.
//
// All functions may be used concurrently. A Writer may be used concurrently if its fields Out and Edit
// allow that.
package safetext

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text escapes the characters in s that are unsafe to print, but keeps line breaks and tabs.
func Text(s string) string { return escape(s, "\n\t") }

// Line is like Text, but also escapes line breaks and tabs, so the result is a single line.
func Line(s string) string { return escape(s, "") }

// Block escapes s as Text does, and prefixes every line after the first with the given mark, unless the
// line already has that prefix. The prefix keeps those lines from being mistaken for the program's own
// output.
func Block(s, mark string) string {
	lines := strings.Split(strings.TrimRight(Text(s), "\n"), "\n")
	for i, l := range lines[1:] {
		lines[i+1] = mark + strings.TrimPrefix(l, mark)
	}
	return strings.Join(lines, "\n")
}

func escape(s, keep string) string {
	bad := next(s, keep)
	if bad < 0 {
		return s
	}

	var b strings.Builder
	for ; bad >= 0; bad = next(s, keep) {
		b.WriteString(s[:bad])
		r, n := utf8.DecodeRuneInString(s[bad:])
		b.WriteString(notation(r, s[bad:bad+n]))
		s = s[bad+n:]
	}
	b.WriteString(s)
	return b.String()
}

// next returns the index of the first character that must be escaped, or -1.
func next(s, keep string) int {
	for i, r := range s {
		switch {
		case r >= ' ' && r <= '~', strings.ContainsRune(keep, r):
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)), !unicode.IsGraphic(r):
			return i
		}
	}
	return -1
}

// notation returns the escape sequence for r. If r is utf8.RuneError, it escapes the invalid byte
// raw[0] instead.
func notation(r rune, raw string) string {
	switch {
	case r == utf8.RuneError:
		return fmt.Sprintf(`\x%02x`, raw[0])
	case r == '\n':
		return `\n`
	case r == '\t':
		return `\t`
	case r > 0xffff:
		high, low := utf16.EncodeRune(r)
		return fmt.Sprintf(`\u%04x\u%04x`, high, low)
	}
	return fmt.Sprintf(`\u%04x`, r)
}

// Args wraps Printf arguments so that each one is escaped with Line when it is formatted. Only the
// format string can then produce line breaks. Numbers, widths and flags work as usual.
func Args(args []any) []any {
	out := make([]any, len(args))
	for i, a := range args {
		switch a.(type) {
		case int, int64, uint64, bool, arg:
			out[i] = a // needs no escaping, and a "*" width requires an unwrapped integer
		default:
			out[i] = arg{a}
		}
	}
	return out
}

// arg is an argument that is escaped when it is formatted.
type arg struct{ v any }

// Format implements fmt.Formatter.
func (a arg) Format(s fmt.State, verb rune) {
	io.WriteString(s, Line(fmt.Sprintf(fmt.FormatString(s, verb), a.v))) // fmt handles write errors itself
}

// Writer escapes text in the same way as Text. Each call of Write must contain whole
// characters.
type Writer struct {
	Out  io.Writer
	Edit func(string) string // if not nil, transforms the text before it is escaped

	lost atomic.Pointer[error] // first error from writing to Out; see Lost
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	text := string(p)
	if w.Edit != nil {
		text = w.Edit(text)
	}
	if _, err := (plain{w}).Write([]byte(Text(text))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// plain writes to the Out of a Writer without escaping, and records write errors in that Writer.
type plain struct{ w *Writer }

// Write implements io.Writer.
func (p plain) Write(b []byte) (int, error) {
	n, err := p.w.Out.Write(b)
	if err != nil {
		p.w.lost.CompareAndSwap(nil, new(err))
	}
	return n, err
}

// Plain returns a writer that bypasses the editing and escaping of w, if w is a *Writer. Any other
// writer is returned unchanged.
func Plain(w io.Writer) io.Writer {
	if safe, ok := w.(*Writer); ok {
		return plain{safe}
	}
	return w
}

// Lost returns the first write error of w if w is a *Writer, and otherwise nil. A program can call Lost
// once instead of checking each print call. It then does not report success if its output was lost, for
// example to a full disk.
func Lost(w io.Writer) error {
	if safe, ok := w.(*Writer); ok && safe.lost.Load() != nil {
		return fmt.Errorf("print: %w", *safe.lost.Load())
	}
	return nil
}

// Raw returns the underlying writer of w if w is a *Writer, for callers that need to inspect the real
// destination. Any other writer is returned unchanged.
func Raw(w io.Writer) io.Writer {
	if safe, ok := w.(*Writer); ok {
		return safe.Out
	}
	return w
}
