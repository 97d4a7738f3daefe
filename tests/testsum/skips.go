package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// skipsVar is the environment variable that holds the path of the file listing which tests may be
// skipped. If it is not set, any test may be skipped.
const skipsVar = "ROLEKEY_SKIPS"

// account is the kind of Unix user that runs the tests. Each skip rule applies to one kind, or to any.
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
	test    *regexp.Regexp // must match "PACKAGE/TEST" of the test or of one of its parents
	message *regexp.Regexp // must match the test's output
}

// loadSkips reads the list of allowed skips from the file that $ROLEKEY_SKIPS specifies. It returns nil
// if the variable is not set.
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

// parseSkips parses a list of allowed skips, and returns the rules that apply to the given kind of
// account. Each paragraph of the list must begin with a comment that gives the reason for its rules.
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

// exemptsTest reports whether a rule allows the test to be skipped for both root and ordinary users,
// which means that CI need not run it at all.
func (l *skipList) exemptsTest(pkg, test, output string) bool {
	return l != nil && slices.ContainsFunc(l.rules, func(r skipRule) bool {
		return r.who == anybody && r.matchesSkip(pkg, test, output)
	})
}

func (r skipRule) matchesSkip(pkg, test, output string) bool {
	return r.test.MatchString(pkg+"/"+test) && r.message.MatchString(output)
}
