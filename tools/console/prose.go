package console

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"
)

// The daemons store and send their messages as text, in which times, durations and network errors have
// Go's default formats. This file makes such messages more readable when they are shown on a terminal;
// the stored text does not change.

// commandIndent is the indentation that marks a line of a message as a command for the user to paste.
// Such lines are neither rewritten nor wrapped.
const commandIndent = "    "

// proseToken matches the next token of a message, for simplifyToken to rewrite. Text that the user may
// paste into a command is matched as one token, and stays unchanged. That applies to a quoted string,
// to an option with its value, and to a value after an equals sign.
var proseToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:--?[a-zA-Z][\w-]*[ =]|= )+(?:"[^"]*"|'[^']*'|\S+)|"[^"]*"|'[^']*'|` +
		`(?P<socket>(?:dial|read|write) (?:tcp|udp|unix)[46]? \S+: (?:(?:connect|read|write): )?)|` +
		`(?P<timeout>context deadline exceeded|i/o timeout)|` +
		`(?P<count>\d+ (?:[a-z]+ )?[a-z]+\(s\)(?: have\b)?)|[^\s(]+`)
})

// AdaptProse makes a message more readable if w is a terminal, and otherwise returns it unchanged. It
// formats times with FormatTime, shortens durations, turns "1 node(s)" into "1 node", strips system
// call details from network errors, and wraps long lines. Use it only for messages, not for data.
func AdaptProse(w io.Writer, text string) string {
	return wrapProse(AdaptPhrase(w, text), findWrapWidth(w))
}

// AdaptPhrase is like AdaptProse but does not wrap the text, so it can be used for part of a line.
func AdaptPhrase(w io.Writer, text string) string {
	if !IsTerminal(w) {
		return text
	}
	return simplifyProse(text)
}

func simplifyProse(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, commandIndent) {
			line = proseToken().ReplaceAllStringFunc(convertLogTime(simplifyDryRun(line)), simplifyToken)
		}
		b.WriteString(line)
	}
	return b.String()
}

// TrimInfoLabel returns a line of a job's log without the label that marks it as information.
func TrimInfoLabel(line string) string { return strings.TrimPrefix(line, " - INFO: ") }

// simplifyDryRun turns a line such as "Dry run: would add ..." into "Would add ...", since the verb
// already shows that it is a dry run.
func simplifyDryRun(line string) string {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(line, "INFO: "), "Dry run: ")
	if !ok || rest == "" || rest[0] < 'a' || rest[0] > 'z' {
		return line
	}
	return strings.ToUpper(rest[:1]) + rest[1:]
}

// convertLogTime reformats the timestamp at the start of a job log line from Ganeti's format
// (time.ANSIC) to that of FormatTime. Other lines are returned unchanged.
func convertLogTime(line string) string {
	n := min(len(line), len(time.ANSIC))
	if t, err := time.ParseInLocation(time.ANSIC, line[:n], time.Local); err == nil {
		return FormatTime(t) + line[n:]
	}
	return line
}

func simplifyToken(token string) string {
	switch parts := proseToken().FindStringSubmatch(token); {
	case parts[proseToken().SubexpIndex("socket")] != "":
		return ""
	case parts[proseToken().SubexpIndex("timeout")] != "":
		return TimedOut
	case parts[proseToken().SubexpIndex("count")] == "":
	case strings.HasPrefix(token, "1 "):
		return strings.NewReplacer("(s) have", " has", "(s)", "").Replace(token)
	default:
		return strings.Replace(token, "(s)", "s", 1)
	}

	word := strings.TrimRight(token, ".,;:)")
	if t, err := time.Parse(time.RFC3339, word); err == nil {
		return FormatTime(t) + token[len(word):]
	}
	if d, err := time.ParseDuration(word); err == nil && d >= time.Minute && d.String() == word {
		return FormatDuration(d) + token[len(word):]
	}
	return token
}

// TimedOut is what a terminal shows for every kind of timeout.
const TimedOut = "timed out"

// FormatDuration formats whole days as days, and other durations as FormatHours does.
func FormatDuration(d time.Duration) string {
	if day := 24 * time.Hour; d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return FormatHours(d)
}

// FormatHours formats d in hours, minutes and whole seconds, omitting trailing zero units: "2h" rather
// than "2h0m0s".
func FormatHours(d time.Duration) string {
	d = d.Truncate(time.Second)
	switch {
	case d == 0 || d%time.Minute != 0:
		return d.String()
	case d%time.Hour != 0:
		return strings.TrimSuffix(d.String(), "0s")
	}
	return fmt.Sprintf("%dh", d/time.Hour)
}
