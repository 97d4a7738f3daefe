package sshkeys

import (
	"regexp"
	"strings"
	"sync"
)

// sshdTitle matches the title of the sshd process that listens. sshd puts its
// command line there: "sshd: /usr/sbin/sshd -D -p 2222 [listener] 0 of 10-100
// startups".
var sshdTitle = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^sshd: (.*?)(?: \[listener\].*)?$`) })

// RunningOptions returns the options -o and -p from the command line of a running
// sshd, as proc(5) shows it. They override its configuration.
func RunningOptions(cmdline string) (args []string) { return selectOptions(cmdline, "op") }

// FindConfigFile returns the file that such a command line names with -f, or "".
func FindConfigFile(cmdline string) string {
	args := append([]string{""}, selectOptions(cmdline, "f")...)
	return args[len(args)-1]
}

// sshdSwitches are sshd's options without a value. Another option may follow them in one word.
const sshdSwitches = "46DdeGiqTtV"

// selectOptions returns the options with these letters, each followed by its value.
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
		// The title does not quote, so a value ends at the next option.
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

// onCommandLine is the place that is reported for settings from arguments.
const onCommandLine = "sshd's command line"

// readArgs reads the settings that were given as arguments. They override those in
// files, except in Match blocks.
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

// findArgValue returns the value of the first option -o with a keyword, or "".
func findArgValue(args []string, keyword string) string {
	for i := 0; i+1 < len(args); i++ {
		words := strings.Fields(strings.ReplaceAll(args[i+1], "=", " "))
		if args[i] == "-o" && len(words) > 1 && normalizeKeyword(words[0]) == keyword {
			return words[1]
		}
	}
	return ""
}
