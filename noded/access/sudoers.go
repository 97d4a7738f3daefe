package access

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// The syntax of sudoers(5), as far as it is needed to find the users of a rule.
var (
	sudoSeparator = compileOnce(`\s*([,=:])\s*`)
	sudoInclude   = compileOnce(`^\s*[#@]include(dir)?\s`)
	// sudoQuotedName matches a name that does not need its double quotes.
	sudoQuotedName = compileOnce(`"([%#\pL\pN_.@$-]+)"`)
	// sudoPlainName matches the forms "name", "#uid", "%group" and "%#gid", without escapes or quotes.
	sudoPlainName = compileOnce(`^%?(#(0|[1-9]\d*)|[\pL\pN_][\pL\pN_.@$-]*)$`)
)

func compileOnce(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

// otherAliases lists the sudoers keywords that define aliases for something other than the invoking
// users. Such lines are skipped.
var otherAliases = []string{"Host_Alias", "Runas_Alias", "Cmnd_Alias", "Cmd_Alias"}

// sudoers is the set of users and groups that have a rule in sudoers(5). It ignores which commands a rule
// allows, because most programs can be used to get a shell.
type sudoers struct {
	named map[string]bool // plain names such as "alice" or "%wheel", in the form that normalize returns

	// sudo ignores the case of names, unless its options case_insensitive_user and case_insensitive_group
	// are turned off.
	hasExactUsers, hasExactGroups bool
}

// hasRule reports whether a rule applies to name, which is "name", "#uid", "%group" or "%#gid".
func (s sudoers) hasRule(name string) bool { return s.named[s.normalize(name)] }

// normalize returns name in lower case, unless sudo compares such names exactly.
func (s sudoers) normalize(name string) string {
	isExact := s.hasExactUsers
	if strings.HasPrefix(name, "%") {
		isExact = s.hasExactGroups
	}
	if isExact {
		return name
	}
	return strings.ToLower(name)
}

// readSudoers reads the policy that starts at path. A user that is not a plain name, such as ALL or a
// netgroup, might match any account, and is recorded in p.uncertainty. A plain name that no local account
// or group has matches nobody. If a directory service could supply it, p.uncertainty is set already.
func (p *privileges) readSudoers(path string) sudoers {
	policy := parseSudoers(p.readSudoersLines(path, map[string]bool{}))
	out := sudoers{
		named:          map[string]bool{},
		hasExactUsers:  policy.isTurnedOff("case_insensitive_user"),
		hasExactGroups: policy.isTurnedOff("case_insensitive_group"),
	}

	for _, user := range policy.expandUsers() {
		if user == "ALL" || !sudoPlainName().MatchString(user) {
			p.noteUncertainty("sudoers has a rule for " + user)
		}
		out.named[out.normalize(user)] = true
	}

	if policy.mayBeOn["always_query_group_plugin"] {
		p.noteUncertainty("sudo gets groups from a plugin")
	}
	return out
}

// sudoPolicy holds the parts of sudoers that decide to whom its rules apply.
type sudoPolicy struct {
	users   []string            // the users of all rules, as written
	aliases map[string][]string // the members of each User_Alias
	mayBeOn map[string]bool     // options that some Defaults line turns on
	isOff   map[string]bool     // options that a Defaults line turns off for all users and hosts
}

// parseSudoers parses lines, which must be free of comments, continuations and include directives.
func parseSudoers(lines []string) sudoPolicy {
	policy := sudoPolicy{aliases: map[string][]string{}, mayBeOn: map[string]bool{}, isOff: map[string]bool{}}
	for _, line := range lines {
		f := strings.Fields(sudoSeparator().ReplaceAllString(sudoQuotedName().ReplaceAllString(line, "$1"), "$1"))
		switch {
		case len(f) == 0 || slices.Contains(otherAliases, f[0]):
		case strings.HasPrefix(f[0], "Defaults"):
			policy.addDefaults(f[0], strings.Split(strings.Join(f[1:], ","), ","))
		case f[0] == "User_Alias" && len(f) == 2:
			for definition := range strings.SplitSeq(f[1], ":") {
				name, members, _ := strings.Cut(definition, "=")
				policy.aliases[name] = append(policy.aliases[name], strings.Split(members, ",")...)
			}
		case f[0] == "User_Alias":
			// The members cannot be told apart. The whole line is not a plain name, so it makes the result uncertain.
			policy.users = append(policy.users, strings.Join(f, " "))
		default:
			policy.users = append(policy.users, strings.Split(f[0], ",")...)
		}
	}
	return policy
}

// addDefaults records the options of a Defaults line. keyword is the line's first word, which may limit
// the options to some users, hosts or commands.
func (s sudoPolicy) addDefaults(keyword string, options []string) {
	for _, option := range options {
		if name, isNegated := strings.CutPrefix(option, "!"); !isNegated {
			s.mayBeOn[name] = true
		} else if keyword == "Defaults" {
			s.isOff[name] = true
		}
	}
}

func (s sudoPolicy) isTurnedOff(option string) bool { return s.isOff[option] && !s.mayBeOn[option] }

// expandUsers returns the users to which some rule may apply, with aliases replaced by their members.
// A user that is negated with "!" is left out. As in sudo, two negations cancel each other, and a word in
// upper case that is not defined as an alias is a user's name.
func (s sudoPolicy) expandUsers() (users []string) {
	seen := map[string]bool{}
	queue := slices.Clone(s.users)
	for i := 0; i < len(queue); i++ {
		word := strings.ReplaceAll(queue[i], "!!", "")
		if seen[word] {
			continue
		}
		seen[word] = true

		name, isNegated := strings.CutPrefix(word, "!")
		members, isAlias := s.aliases[name]
		for _, member := range members {
			if isNegated {
				member = "!" + member
			}
			queue = append(queue, member)
		}

		// Keep a negated word that is not a plain name, because the rest of its list may have been lost.
		isExcluded := isNegated && sudoPlainName().MatchString(name)
		if !isAlias && !isExcluded {
			users = append(users, word)
		}
	}
	return users
}

// splitSudoers splits the text of a sudoers file into lines, drops the comments, and joins each line that
// ends in a backslash with the next one. A backslash in a comment continues nothing.
func splitSudoers(text string) (lines []string) {
	pending := ""
	for line := range strings.Lines(text) {
		if pending == "" && sudoInclude().MatchString(line) {
			lines = append(lines, line)
			continue
		}

		content, isContinued := cutSudoersLine(strings.TrimRight(line, " \t\r\n"))
		pending += content + " "
		if !isContinued {
			lines = append(lines, pending)
			pending = ""
		}
	}
	return append(lines, pending)
}

// cutSudoersLine returns the part of line before its comment or its final backslash. isContinued is true
// in the second case.
func cutSudoersLine(line string) (content string, isContinued bool) {
	for i := 0; i < len(line); i++ {
		rest := line[i+1:]
		beginsID := rest != "" && '0' <= rest[0] && rest[0] <= '9'
		switch {
		case line[i] == '\\' && rest == "":
			return line[:i], true
		case line[i] == '\\':
			i++ // skip the escaped character
		case line[i] == '#' && !beginsID:
			return line[:i], false
		}
	}
	return line, false
}

// readSudoersLines returns the lines of the sudoers file at path, without comments and with include
// directives expanded. seen holds the files already read, which are skipped.
func (p *privileges) readSudoersLines(path string, seen map[string]bool) (lines []string) {
	if seen[path] {
		return nil
	}
	seen[path] = true

	text, _ := p.readFile(path)
	for _, line := range splitSudoers(text) {
		directive, name, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
		name = strings.Trim(name, `"`)
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(path), name)
		}

		switch directive {
		case "@include", "#include":
			if _, err := os.Stat(p.at.In(name)); err != nil {
				p.noteUncertainty("sudoers includes " + name)
			}
			lines = append(lines, p.readSudoersLines(name, seen)...)
		case "@includedir", "#includedir":
			entries, err := os.ReadDir(p.at.In(name))
			// sudo ignores a missing include directory, so that is harmless. But if the name contains
			// special characters, sudo may resolve it to a different directory that does exist.
			if isAbsent := isMissing(err) && !strings.ContainsAny(name, `%\ ":`); err != nil && !isAbsent {
				p.noteUncertainty("sudoers includes " + name)
			}

			for _, e := range entries {
				if !e.IsDir() && !strings.Contains(e.Name(), ".") && !strings.HasSuffix(e.Name(), "~") {
					lines = append(lines, p.readSudoersLines(filepath.Join(name, e.Name()), seen)...)
				}
			}
		default:
			lines = append(lines, line)
		}
	}

	return lines
}
