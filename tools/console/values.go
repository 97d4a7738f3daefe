package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/internal/safetext"
)

// FormatTime formats t in the local time zone, including the UTC offset.
func FormatTime(t time.Time) string { return t.Local().Format(usertext.TimeLayout) }

// FormatTimeOr formats t like FormatTime. If t is nil, it returns the given placeholder.
func FormatTimeOr(t *time.Time, missing string) string {
	if t == nil {
		return missing
	}
	return FormatTime(*t)
}

// FormatValue formats v for a table cell. Booleans become Y or N, and lists are joined with commas.
func FormatValue(v any) string {
	switch v := v.(type) {
	case bool:
		if v {
			return "Y"
		}
		return "N"
	case time.Time:
		return FormatTime(v)
	case []string:
		return strings.Join(v, ",")
	}
	return fmt.Sprint(v)
}

// EscapeBlock escapes the control characters in text and indents its continuation lines, so that they
// cannot be mistaken for separate, timestamped log lines.
func EscapeBlock(text string) string { return safetext.Block(text, "  ") }

var lineJoiner = strings.NewReplacer("\n", " ", "\t", " ")

// JoinLines replaces line breaks and tabs with blanks.
func JoinLines(text string) string { return lineJoiner.Replace(text) }

// WriteJSON prints a value as indented JSON.
func WriteJSON(w io.Writer, v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(bytes.ToValidUTF8(b.Bytes(), []byte("\ufffd"))) // JSON from the server may contain invalid UTF-8
	return err
}
