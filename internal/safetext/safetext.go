// Package safetext makes text from other sources, such as nodes, hooks and files, safe to
// print. The result cannot move the cursor, set a title, change the reading direction, or
// add a line that looks like one of the program's own.
//
// Unsafe characters are replaced by escapes in the notation of JSON, such as \u001b for
// ESC, so a JSON document keeps its meaning. A byte that is not valid UTF-8 becomes an
// escape such as \xff. Escaping a text twice has the same result as escaping it once.
//
// The package also quotes words for a shell (QuoteWord), and limits the length of lists
// (JoinNames) and texts (CutText, Shorten). These functions do not replace unsafe characters.
//
// All functions may be used concurrently. A Writer may be if its Out may be.
package safetext

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text escapes everything except line breaks and tabs.
func Text(s string) string { return escape(s, "\n\t") }

// Line turns a text into one line: it escapes line breaks and tabs, too.
func Line(s string) string { return escape(s, "") }

// Block keeps the lines of a text, but puts a mark before every line after the first,
// unless it has one. So none of them looks like a line of the program.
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

// notation returns the escape of a character, or of an invalid byte.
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

// Args makes the text of every format argument safe and turns it into one line, so only
// the format itself can contain line breaks. Numbers, widths and flags work as usual.
func Args(args []any) []any {
	out := make([]any, len(args))
	for i, a := range args {
		switch a.(type) {
		case int, int64, uint64, bool, arg:
			out[i] = a // also for a * in the format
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
	io.WriteString(s, Line(fmt.Sprintf(fmt.FormatString(s, verb), a.v))) // fmt keeps the error
}

// Writer escapes text in the same way as Text. Each call of Write must contain whole
// characters.
type Writer struct {
	Out  io.Writer
	Edit func(string) string // changes the text first; nil: nothing does

	lost error // why text was lost first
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

// plain writes to a Writer without a change.
type plain struct{ w *Writer }

// Write implements io.Writer.
func (p plain) Write(b []byte) (int, error) {
	n, err := p.w.Out.Write(b)
	if p.w.lost == nil {
		p.w.lost = err
	}
	return n, err
}

// Plain returns a writer for bytes that a Writer must not change. It returns other writers
// unchanged.
func Plain(w io.Writer) io.Writer {
	if safe, ok := w.(*Writer); ok {
		return plain{safe}
	}
	return w
}

// Lost returns the first error of a Writer, for programs that print without looking at each
// error. A full disk must not look like success.
func Lost(w io.Writer) error {
	if safe, ok := w.(*Writer); ok && safe.lost != nil {
		return fmt.Errorf("print: %w", safe.lost)
	}
	return nil
}

// Raw returns the writer inside a Writer, for callers that must know what it is. It returns other writers unchanged.
func Raw(w io.Writer) io.Writer {
	if safe, ok := w.(*Writer); ok {
		return safe.Out
	}
	return w
}
