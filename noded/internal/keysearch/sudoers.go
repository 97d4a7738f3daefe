package keysearch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

var (
	// sudoComment matches a comment in sudoers. A "#" followed by a digit starts a numeric ID instead.
	sudoComment   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`#(\D.*)?$`) })
	sudoSeparator = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\s*([,=:])\s*`) })
)

// stockSudoers lists the users and groups in the default sudoers files of distributions. It is normal
// for these groups not to exist on a machine.
var stockSudoers = []string{"root", "%sudo", "%admin", "%wheel"}

// otherAliases lists the sudoers keywords that define aliases for something other than the invoking
// users. Such lines are skipped.
var otherAliases = []string{"Host_Alias", "Runas_Alias", "Cmnd_Alias", "Cmd_Alias"}

// readSudoers returns the set of users and groups that have a rule in sudoers(5), with aliases
// expanded. It ignores which commands a rule allows, because most programs can be used to get a shell.
// A name that it cannot resolve might match any account, and is recorded in p.doubt.
func (p *privileges) readSudoers() map[string]bool {
	var users []string
	aliases := map[string][]string{}
	seen := map[string]bool{}
	for _, line := range slices.Concat(p.readSudoersLines("/etc/sudoers", seen), p.readSudoersLines("/etc/sudoers-rs", seen)) {
		f := strings.Fields(sudoSeparator().ReplaceAllString(strings.ReplaceAll(sudoComment().ReplaceAllString(line, ""), `"`, ""), "$1"))
		switch {
		case len(f) == 0 || strings.HasPrefix(f[0], "Defaults") || slices.Contains(otherAliases, f[0]):
		case f[0] == "User_Alias" && len(f) == 2:
			for definition := range strings.SplitSeq(f[1], ":") {
				name, members, _ := strings.Cut(definition, "=")
				aliases[name] = strings.Split(members, ",")
			}
		default:
			users = append(users, strings.Split(f[0], ",")...)
		}
	}

	named := map[string]bool{}
	for i := 0; i < len(users); i++ {
		if !named[users[i]] {
			named[users[i]] = true
			users = append(users, aliases[users[i]]...)
		}
	}

	local := p.indexLocalWords()
	for _, word := range users {
		if !local[word] && aliases[word] == nil && !slices.Contains(stockSudoers, word) {
			p.noteDoubt("sudoers has a rule for " + word)
		}
	}

	return named
}

// indexLocalWords returns the set of all local accounts and groups in sudoers syntax: "name", "#uid",
// "%group" and "%#gid".
func (p *privileges) indexLocalWords() map[string]bool {
	words := map[string]bool{}
	for _, a := range p.local {
		words[a.Name], words["#"+strconv.Itoa(a.UID)] = true, true
	}
	for id, name := range p.groupNames {
		words["%"+name], words["%#"+id] = true, true
	}
	return words
}

// readSudoersLines returns the lines of the sudoers file at path, with include directives expanded.
// seen holds the files already read, which are skipped.
func (p *privileges) readSudoersLines(path string, seen map[string]bool) (lines []string) {
	if seen[path] {
		return nil
	}
	seen[path] = true

	text, _ := p.readFile(path)
	for line := range strings.SplitSeq(strings.ReplaceAll(text, "\\\n", " "), "\n") {
		directive, name, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
		name = strings.Trim(name, `"`)
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(path), name)
		}

		switch directive {
		case "@include", "#include":
			if _, err := os.Stat(p.at.In(name)); err != nil {
				p.noteDoubt("sudoers includes " + name)
			}
			lines = append(lines, p.readSudoersLines(name, seen)...)
		case "@includedir", "#includedir":
			entries, err := os.ReadDir(p.at.In(name))
			// sudo ignores a missing include directory, so that is harmless. But if the name contains
			// special characters, sudo may resolve it to a different directory that does exist.
			if isAbsent := isMissing(err) && !strings.ContainsAny(name, `%\ "`); err != nil && !isAbsent {
				p.noteDoubt("sudoers includes " + name)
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
