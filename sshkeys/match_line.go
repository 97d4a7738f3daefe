package sshkeys

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"rolekey/internal/atomicfile"
)

// criterion is one condition of a Match line in sshd_config: an attribute such as "address", and its
// comma-separated patterns.
type criterion struct {
	on, patterns string

	// isOpaque is true if Rolekey cannot tell which addresses meet the condition.
	isOpaque bool
}

// tooLong stands for the conditions of a Match line that is known only in part.
var tooLong = criterion{on: "too many characters", isOpaque: true}

// isKnown reports whether Login has the attribute of m, or the attribute is the same for all logins to an
// account.
func (m criterion) isKnown() bool {
	return slices.Contains([]string{"address", "host", "localaddress", "localport", "user", "group", "all", "invalid-user", "version"}, m.on)
}

var (
	// matchWord matches a word of a Match line, parts of which may be quoted.
	matchWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\\.|[^\s=])+`) })

	// matchLine matches a Match line of a configuration file, and captures its conditions.
	matchLine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?im)^[ \t]*match[ \t=]+(.*)$`) })
)

// addCriteria parses the conditions of a Match line, such as "Address 192.0.2.0/24,!192.0.2.7 User
// root", and adds them to s.criteria.
func (s *sources) addCriteria(line string) {
	words := matchWord().FindAllString(line, -1)
	unquote := strings.NewReplacer(`"`, "", "'", "").Replace
	for i := 0; i < len(words) && words[i][0] != '#'; i++ {
		c := criterion{on: strings.ToLower(unquote(words[i]))}
		if c.on != "all" && c.on != "invalid-user" && i+1 < len(words) {
			i++
			c.patterns = unquote(words[i])
		}

		isOnAddress := c.on == "address" || c.on == "localaddress"
		c.isOpaque = isOnAddress && parsePatterns([]string{c.patterns}).unusual != ""
		s.addCriterion(c)
	}
}

// addCutCriteria is like addCriteria, for a line of which sshd has logged only the start, because it
// limits the length of its messages. It looks the line up in the configuration files.
func (s *sources) addCutCriteria(start string) {
	start, _, _ = strings.Cut(start, "'") // the message may be cut after the closing quote
	isFound := false
	for _, path := range s.files {
		text, _ := atomicfile.ReadFileStart(path, maxKeyFile) // a line that is not found counts as tooLong
		for _, m := range matchLine().FindAllStringSubmatch(string(text), -1) {
			if strings.HasPrefix(m[1], start) {
				s.addCriteria(m[1])
				isFound = true
			}
		}
	}

	if !isFound {
		s.addCriterion(tooLong)
	}
}

func (s *sources) addCriterion(c criterion) {
	if !slices.Contains(s.criteria, c) {
		s.criteria = append(s.criteria, c)
	}
}
