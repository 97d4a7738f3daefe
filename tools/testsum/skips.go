package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// skipsVar names the file that lists the allowed skips. Without it, every skip is allowed.
const skipsVar = "ROLEKEY_SKIPS"

// account is who runs the tests.
type account string

const (
	root    account = "root"
	user    account = "user"
	anybody account = "any"
)

// skipList holds the skips that are allowed in this run. The nil list allows all.
type skipList struct {
	path  string
	rules []skipRule
}

// skipRule allows some tests to skip for one reason.
type skipRule struct {
	who     account
	test    *regexp.Regexp // for "PACKAGE/TEST", or a test above it
	message *regexp.Regexp // for the output of the test
}

// loadSkips reads the list that the environment names.
func loadSkips() (*skipList, error) {
	path := os.Getenv(skipsVar)
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read allowed skips: %w", err)
	}
	if os.Geteuid() == 0 {
		return parseSkips(path, string(text), root)
	}
	return parseSkips(path, string(text), user)
}

// parseSkips returns the rules for one account. Each paragraph of rules begins with a comment
// that gives their reason.
func parseSkips(path, text string, who account) (*skipList, error) {
	list, explained := &skipList{path: path}, false
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			explained = line != ""
			continue
		}
		if !explained {
			return nil, fmt.Errorf("%s:%d: no comment gives the reason", path, i+1)
		}
		rule, err := parseRule(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		if rule.who == who || rule.who == anybody {
			list.rules = append(list.rules, rule)
		}
	}
	return list, nil
}

func parseRule(line string) (r skipRule, err error) {
	fields := strings.Fields(line)
	if r.who = account(fields[0]); len(fields) < 3 || !slices.Contains([]account{root, user, anybody}, r.who) {
		return r, fmt.Errorf("want %s, %s or %s, then a test and a message", root, user, anybody)
	}
	if r.test, err = regexp.Compile("(^|/)(" + fields[1] + ")($|/)"); err != nil {
		return r, err
	}
	r.message, err = regexp.Compile(strings.Join(fields[2:], " "))
	return r, err
}

// allowsSkip reports whether a test that printed this output may skip.
func (l *skipList) allowsSkip(pkg, test, output string) bool {
	return l == nil || slices.ContainsFunc(l.rules, func(r skipRule) bool { return r.matchesSkip(pkg, test, output) })
}

// exemptsTest reports whether every account may skip the test, so that CI need not run it at all.
func (l *skipList) exemptsTest(pkg, test, output string) bool {
	return l != nil && slices.ContainsFunc(l.rules, func(r skipRule) bool {
		return r.who == anybody && r.matchesSkip(pkg, test, output)
	})
}

func (r skipRule) matchesSkip(pkg, test, output string) bool {
	return r.test.MatchString(pkg+"/"+test) && r.message.MatchString(output)
}
