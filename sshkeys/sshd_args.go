package sshkeys

import (
	"regexp"
	"strings"
	"sync"
)

// sshdTitle matches the process title of a listening sshd and captures the command line in it. An
// example title is "sshd: /usr/sbin/sshd -D -p 2222 [listener] 0 of 10-100 startups".
var sshdTitle = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^sshd: (.*?)(?: \[listener\].*)?$`) })

// RunningOptions extracts the -o and -p options from cmdline, the contents of a running sshd's
// /proc/PID/cmdline. These options override sshd's configuration files.
func RunningOptions(cmdline string) (args []string) { return selectOptions(cmdline, "op") }

// FindConfigFile returns the argument of the last -f option in sshd's command line, or "" if there is
// none.
func FindConfigFile(cmdline string) string {
	args := append([]string{""}, selectOptions(cmdline, "f")...)
	return args[len(args)-1]
}

// sshdSwitches lists the letters of sshd's options that take no value. They can be combined with
// another option in one argument, as in -Dp22.
const sshdSwitches = "46DdeGiqTtV"

// selectOptions extracts the options with the given letters from sshd's command line. It returns
// alternating options and values, such as "-p", "22".
func selectOptions(cmdline, letters string) (args []string) {
	text := strings.TrimSpace(strings.ReplaceAll(cmdline, "\x00", " "))
	if m := sshdTitle().FindStringSubmatch(text); m != nil {
		text = m[1]
	}

	words := strings.Fields(text)
	for i := 1; i < len(words); i++ {
		word, isOption := strings.CutPrefix(words[i], "-")
		word = strings.TrimLeft(word, sshdSwitches)
		if !isOption || word == "" || !strings.Contains(letters, word[:1]) {
			continue
		}

		option, value := "-"+word[:1], word[1:]
		// sshd's process title does not quote arguments, so treat all words up to the next option as
		// the value.
		for i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
			i++
			value = strings.TrimSpace(value + " " + words[i])
		}
		if value != "" {
			args = append(args, option, value)
		}
	}

	return args
}

// onCommandLine is reported instead of "file:line" for a setting that was passed to sshd as an
// argument.
const onCommandLine = "sshd's command line"

// readArgs records the command line as the origin of the settings that sshd's options -o and -p
// specify. The parameter matched holds the settings that come from Match blocks. Their origin stays
// unchanged, because Match blocks, unlike the rest of the configuration, override the command line.
func (c *Config) readArgs(args []string, matched map[string][]string) {
	for i := 0; i+1 < len(args); i++ {
		key := "port"
		if args[i] == "-o" {
			key, _, _ = strings.Cut(strings.ReplaceAll(args[i+1], "=", " "), " ")
		} else if args[i] != "-p" {
			continue
		}
		key = normalizeKeyword(key)
		if matched[key] == nil {
			c.from.lines[key] = append([]string{onCommandLine}, c.from.lines[key]...)
		}
	}
}

// findArgValue returns the value of the first -o option in args that sets keyword, or "" if there is
// none.
func findArgValue(args []string, keyword string) string {
	for i := 0; i+1 < len(args); i++ {
		words := strings.Fields(strings.ReplaceAll(args[i+1], "=", " "))
		if args[i] == "-o" && len(words) > 1 && normalizeKeyword(words[0]) == keyword {
			return words[1]
		}
	}
	return ""
}
