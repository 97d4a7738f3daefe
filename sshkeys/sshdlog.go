package sshkeys

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Messages that sshd logs while it reads its configuration. If a version words them
// differently, only the line numbers are missing, and sshd is asked more often than
// necessary.
var (
	logFile = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^debug2: load_server_config: filename (.+)$`)
	})
	logInclude = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^debug2: .+ line \d+: new include (.+)$`) })
	logSetting = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^debug3: (.+:\d+) setting (\S+) ?(\S*)`) })
	logMatch   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^debug3: checking (?:syntax|match) for '(?:Match )?(.*?)'`)
	})
)

// reprocessed is the name that sshd logs for its main file when it reads the file
// again for the Match blocks that apply.
const reprocessed = "reprocess config"

// sources says where a configuration comes from.
type sources struct {
	files    []string            // that were read, and patterns of Include
	lines    map[string][]string // by keyword, as "file:line"; those in force come first
	criteria []criterion         // of all Match lines
}

// criterion is one condition of a Match line.
type criterion struct{ on, patterns string }

// readLog reads what sshd, started with these arguments, logged at the highest
// level.
func (c *Config) readLog(log string, args []string) {
	s := sources{lines: map[string][]string{}}
	matched := map[string][]string{} // by Match blocks, which go before the rest
	again := false
	level := ""

	for line := range strings.Lines(log) {
		line = strings.TrimRight(line, "\r\n")
		if m := logFile().FindStringSubmatch(line); m != nil {
			s.addFile(m[1])
		} else if m := logInclude().FindStringSubmatch(line); m != nil {
			s.addFile(m[1])
		} else if m := logMatch().FindStringSubmatch(line); m != nil {
			s.addCriteria(m[1])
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

	// The option that makes sshd write this log also replaces its LogLevel, except that of a Match block.
	if c.readValue("LogLevel") == "DEBUG3" && matched["loglevel"] == nil {
		c.values["loglevel"] = []string{strings.Trim(cmp.Or(findArgValue(args, "loglevel"), level, "INFO"), `"`)}
	}
}

func (s *sources) addFile(path string) {
	if !slices.Contains(s.files, path) {
		s.files = append(s.files, path)
	}
}

// addCriteria splits a Match line, such as "Address 192.0.2.0/24,!192.0.2.7 User root".
func (s *sources) addCriteria(line string) {
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '=' })
	for i := 0; i < len(words); i++ {
		c := criterion{on: strings.ToLower(words[i])}
		if c.on != "all" && c.on != "invalid-user" && i+1 < len(words) {
			i++
			c.patterns = strings.Trim(words[i], `"`)
		}
		if !slices.Contains(s.criteria, c) {
			s.criteria = append(s.criteria, c)
		}
	}
}

// normalizeKeyword returns the current name of a setting, in lower case.
func normalizeKeyword(name string) string {
	name = strings.ToLower(name)
	if today, ok := renamed[name]; ok {
		return today
	}
	return name
}

var renamed = map[string]string{
	"pubkeyacceptedkeytypes": "pubkeyacceptedalgorithms",
	"rsaminsize":             "requiredrsasize", // as Red Hat had it first
	"authorizedkeysfile2":    "authorizedkeysfile",
}

// cumulative are the settings to which each line adds something. For others only
// the first line counts.
var cumulative = []string{"allowusers", "denyusers", "allowgroups", "denygroups", "port", "listenaddress", "hostkey"}

// At returns the lines in which a setting that is in force stands, for people: for
// example "/etc/ssh/sshd_config:12". It returns "" if that is unknown, or if
// nothing is configured.
func (c Config) At(name string) string {
	key := normalizeKeyword(name)
	at := c.from.lines[key]
	if len(at) > 1 && !slices.Contains(cumulative, key) {
		at = at[:1]
	}
	return strings.Join(at, ", ")
}

// Files returns the files that sshd read, and the patterns of its Include lines.
// Some versions of sshd do not log them.
func (c Config) Files() []string { return slices.Clone(c.from.files) }
