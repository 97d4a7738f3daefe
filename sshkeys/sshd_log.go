package sshkeys

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Patterns for the debug messages that sshd logs while it reads its configuration. It logs each Match
// line in a first pass, in which it only checks the syntax.
var (
	logFile = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^debug2: load_server_config: filename (.+)$`)
	})
	logInclude = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^debug2: .+ line \d+: new include (.+)$`) })
	logSetting = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^debug3: (.+:\d+) setting (\S+) ?(\S*)`) })
	logMatch   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^debug3: checking syntax for 'Match (.*?)('(?: on line \d+)?)?$`)
	})
)

// reprocessed is what sshd logs in place of its main configuration file's name during the second pass,
// in which it applies the Match blocks.
const reprocessed = "reprocess config"

// sources records the files, lines and Match conditions that make up sshd's configuration.
type sources struct {
	files    []string            // files that sshd read, and the patterns of its Include lines
	lines    map[string][]string // "file:line" locations by keyword, effective ones first
	criteria []criterion         // conditions of all Match lines
	chosen   *sync.Map           // caches the results of chooseLogins; may be nil
}

// readLog parses the debug output of sshd -ddd and records in c where each setting comes from. args are
// the extra arguments that sshd was run with.
func (c *Config) readLog(log string, args []string) {
	s := sources{lines: map[string][]string{}, chosen: new(sync.Map)}
	matched := map[string][]string{} // locations of settings in Match blocks, which take precedence
	again := false
	level := ""

	for line := range strings.Lines(log) {
		line = strings.TrimRight(line, "\r\n")
		if m := logFile().FindStringSubmatch(line); m != nil {
			s.addFile(m[1])
		} else if m := logInclude().FindStringSubmatch(line); m != nil {
			s.addFile(m[1])
		} else if m := logMatch().FindStringSubmatch(line); m != nil && m[2] != "" {
			s.addCriteria(m[1])
		} else if m != nil {
			s.addCutCriteria(m[1])
		} else if m := logSetting().FindStringSubmatch(line); m != nil {
			key := normalizeKeyword(m[2])
			at := m[1]
			if number, ok := strings.CutPrefix(at, reprocessed); ok && len(s.files) > 0 {
				at = s.files[0] + number
			}

			if again {
				matched[key] = append(matched[key], at)
			} else {
				s.lines[key] = append(s.lines[key], at)
			}

			if key == "loglevel" {
				level = cmp.Or(level, m[3])
			}
		} else if strings.HasPrefix(line, "debug2: ") && strings.Contains(line, "config "+reprocessed) {
			again = true
		}
	}

	for key, at := range matched {
		s.lines[key] = at
	}
	c.from = s
	c.readArgs(args, matched)

	// Running sshd with -ddd makes it report LogLevel DEBUG3, unless a Match block sets the level.
	// Restore the level that is really configured.
	if c.readValue("LogLevel") == "DEBUG3" && matched["loglevel"] == nil {
		c.values["loglevel"] = []string{strings.Trim(cmp.Or(findArgValue(args, "loglevel"), level, "INFO"), `"`)}
	}
}

func (s *sources) addFile(path string) {
	if !slices.Contains(s.files, path) {
		s.files = append(s.files, path)
	}
}

// normalizeKeyword converts an sshd_config keyword to lower case and replaces an obsolete name with the
// current one.
func normalizeKeyword(name string) string {
	name = strings.ToLower(name)
	if today, ok := renamed[name]; ok {
		return today
	}
	return name
}

var renamed = map[string]string{
	"pubkeyacceptedkeytypes": "pubkeyacceptedalgorithms",
	"rsaminsize":             "requiredrsasize", // Red Hat's original name for the setting
	"authorizedkeysfile2":    "authorizedkeysfile",
}

// cumulative lists the sshd settings whose values accumulate over several lines. For other settings,
// only the first line takes effect.
var cumulative = []string{"allowusers", "denyusers", "allowgroups", "denygroups", "port", "listenaddress", "hostkey"}

// At returns the human-readable locations of the lines that determine the named setting, such as
// "/etc/ssh/sshd_config:12". It returns "" if the setting is not configured or its location is unknown.
func (c Config) At(name string) string {
	key := normalizeKeyword(name)
	at := c.from.lines[key]
	if len(at) > 1 && !slices.Contains(cumulative, key) {
		at = at[:1]
	}
	return strings.Join(at, ", ")
}

// Files returns the configuration files that sshd read, and the patterns of its Include lines. The list
// may be empty, because some versions of sshd do not log them.
func (c Config) Files() []string { return slices.Clone(c.from.files) }
