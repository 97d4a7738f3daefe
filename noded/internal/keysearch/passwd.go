package keysearch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/internal/paths"
	"rolekey/sshkeys"
)

// account is a local account.
type account struct {
	sshkeys.Account
	groups    []string
	privilege string // why it can become root; empty: nothing shows that
}

// adminGroups give root's rights on common systems, by sudo, polkit or a daemon's socket.
var adminGroups = []string{"sudo", "wheel", "admin", "docker", "lxd", "incus-admin"}

// privileges is what the machine's files say about who can become root.
type privileges struct {
	groupNames map[string]string   // by ID
	memberOf   map[string][]string // IDs of groups, by the name of the account
	sudoers    map[string]bool     // the words that stand for users in rules
}

func readPrivileges(at paths.Layout) *privileges {
	p := &privileges{groupNames: map[string]string{}, memberOf: map[string][]string{}, sudoers: readSudoers(at)}
	for _, f := range readTable(at.In("/etc/group"), 4) {
		p.groupNames[f[2]] = f[0]
		for name := range strings.SplitSeq(f[3], ",") {
			p.memberOf[name] = append(p.memberOf[name], f[2])
		}
	}
	return p
}

// describeAccount also serves an account of a directory service, whose IDs are -1.
func (p *privileges) describeAccount(a sshkeys.Account) account {
	out := account{Account: a}
	words := []string{a.Name, "#" + strconv.Itoa(a.UID)}
	for _, id := range append([]string{strconv.Itoa(a.GID)}, p.memberOf[a.Name]...) {
		if words = append(words, "%#"+id); p.groupNames[id] != "" {
			out.groups, words = append(out.groups, p.groupNames[id]), append(words, "%"+p.groupNames[id])
		}
	}
	switch i := slices.IndexFunc(out.groups, func(g string) bool { return slices.Contains(adminGroups, g) }); {
	case a.UID == 0:
		out.privilege = "uid 0"
	case i >= 0:
		out.privilege = "group " + out.groups[i]
	case slices.ContainsFunc(words, func(w string) bool { return p.sudoers[w] }):
		out.privilege = "named in sudoers"
	}
	return out
}

// listAccounts returns the local accounts, the privileged ones first. It leaves out root under any name.
func (p *privileges) listAccounts(at paths.Layout, root sshkeys.Account) []account {
	var first, others []account
	for _, f := range readTable(at.In("/etc/passwd"), 7) {
		uid, errUID := strconv.Atoi(f[2])
		gid, errGID := strconv.Atoi(f[3])
		switch a := p.describeAccount(sshkeys.Account{Name: f[0], UID: uid, GID: gid, Home: f[5]}); {
		case errUID != nil || errGID != nil || a.Name == root.Name || uid == root.UID && a.Home == root.Home:
		case a.privilege != "":
			first = append(first, a)
		default:
			others = append(others, a)
		}
	}
	return append(first, others...)
}

// readTable returns the lines of a file like /etc/passwd that have so many fields.
func readTable(path string, fields int) (rows [][]string) {
	text, _ := os.ReadFile(path) // then there are none
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) == fields {
			rows = append(rows, f)
		}
	}
	return rows
}

var (
	// A number sign before a digit begins an ID, and no comment.
	sudoComment   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`#(\D.*)?$`) })
	sudoSeparator = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\s*([,=:])\s*`) })
)

// readSudoers returns the words that stand for users in the rules of sudoers(5), also through aliases.
// It does not judge what a rule allows: most programs lead to a shell.
func readSudoers(at paths.Layout) map[string]bool {
	var users []string
	aliases := map[string][]string{}
	for _, line := range readSudoersLines(at, "/etc/sudoers", map[string]bool{}) {
		f := strings.Fields(sudoSeparator().ReplaceAllString(strings.ReplaceAll(sudoComment().ReplaceAllString(line, ""), `"`, ""), "$1"))
		switch {
		case len(f) < 2 || strings.HasPrefix(f[0], "Defaults"):
		case f[0] == "User_Alias":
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
			named[users[i]], users = true, append(users, aliases[users[i]]...)
		}
	}
	return named
}

// readSudoersLines returns the lines of a file and of those that it includes.
func readSudoersLines(at paths.Layout, path string, seen map[string]bool) (lines []string) {
	if seen[path] {
		return nil
	}
	seen[path] = true
	text, _ := readRegular(at.In(path)) // sudo may not be installed
	for line := range strings.SplitSeq(strings.ReplaceAll(string(text), "\\\n", " "), "\n") {
		directive, name, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
		if name = strings.Trim(name, `"`); !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(path), name)
		}
		switch directive {
		case "@include", "#include":
			lines = append(lines, readSudoersLines(at, name, seen)...)
		case "@includedir", "#includedir":
			entries, _ := os.ReadDir(at.In(name)) // sudo accepts a missing folder
			for _, e := range entries {
				if !strings.Contains(e.Name(), ".") && !strings.HasSuffix(e.Name(), "~") {
					lines = append(lines, readSudoersLines(at, filepath.Join(name, e.Name()), seen)...)
				}
			}
		default:
			lines = append(lines, line)
		}
	}
	return lines
}
