package output

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Messages of daemons are stored and sent as text, with times, durations and network errors in the
// notations of Go. The rules here change only how a terminal displays them.

// commandIndent begins a line that holds a command to paste.
const commandIndent = "    "

// proseToken matches the next piece of a message. Quotations, and values after an option or an
// equals sign, are pieces that no rule changes, because they may be pasted.
var proseToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:--?[a-zA-Z][\w-]*[ =]|= )+(?:"[^"]*"|'[^']*'|\S+)|"[^"]*"|'[^']*'|` +
		`(?P<socket>(?:dial|read|write) (?:tcp|udp|unix)[46]? \S+: (?:(?:connect|read|write): )?)|` +
		`(?P<timeout>context deadline exceeded|i/o timeout)|` +
		`(?P<count>\d+ (?:[a-z]+ )?[a-z]+\(s\)(?: have\b)?)|[^\s(]+`)
})

// AdaptProse returns a message as w should display it. A terminal gets all times in the format of
// FormatTime, short durations, "1 node" for "1 node(s)", and network errors without system calls.
// Long sentences wrap. Pipes get the message unchanged. It is not for data.
func AdaptProse(w io.Writer, text string) string {
	return wrapProse(AdaptPhrase(w, text), findWrapWidth(w))
}

// AdaptPhrase is AdaptProse for a part of a line, which does not wrap.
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

// simplifyDryRun drops the label from a line about a dry run, whose verb says the same.
func simplifyDryRun(line string) string {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(line, "INFO: "), "Dry run: ")
	if !ok || rest == "" || rest[0] < 'a' || rest[0] > 'z' {
		return line
	}
	return strings.ToUpper(rest[:1]) + rest[1:]
}

// convertLogTime converts the time in Ganeti's form that begins a line of a job's log.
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

// FormatHours formats a duration in hours, minutes and whole seconds, without zero parts at its end.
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
