package keysearch

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/internal/paths"
	"rolekey/internal/unchecked"
	"rolekey/sshkeys"
)

// account is a user account other than root, with what is known about its ability to become root.
type account struct {
	sshkeys.Account
	groups    []string
	privilege string // why the account can become root; empty if nothing suggests that
	isAdmin   bool   // the ability to become root was found in the system's files, not just assumed
}

// notLocal is the account.privilege text for accounts from a directory service such as LDAP, which are
// assumed to be able to become root.
const notLocal = "assumed: it is not a local account"

// adminGroups lists the groups whose members can become root on common systems, through sudo, polkit, a
// daemon's socket or a device.
var adminGroups = []string{"sudo", "wheel", "admin", "docker", "lxd", "incus-admin", "libvirt", "disk"}

// privileges is what the machine's files say about who can become root.
type privileges struct {
	at         paths.Layout
	local      []sshkeys.Account
	groupNames map[string]string   // group names, keyed by group ID
	memberOf   map[string][]string // supplementary group IDs, keyed by account name
	sudoers    map[string]bool     // users and groups that have sudoers rules, such as "alice" or "%wheel"

	// doubt is the reason why privileges could not be fully determined, or "". If it is set, every
	// account is assumed to be able to become root.
	doubt        string
	hasDirectory bool              // accounts may also come from a directory service
	gaps         []unchecked.Check // reasons why the list of accounts may be incomplete
}

func readPrivileges(at paths.Layout) *privileges {
	p := &privileges{at: at, groupNames: map[string]string{}, memberOf: map[string][]string{}}
	p.readNameServices()
	p.readAccounts()

	groups, _ := p.readTable("group", 4)
	for _, f := range groups {
		p.groupNames[f[2]] = f[0]
		for name := range strings.SplitSeq(f[3], ",") {
			p.memberOf[name] = append(p.memberOf[name], f[2])
		}
	}

	p.sudoers = p.readSudoers()
	if slices.ContainsFunc([]string{"/etc/doas.conf", "/etc/doas.d", "/usr/local/etc/doas.conf"}, p.mayExist) {
		p.noteDoubt("doas is configured")
	}
	return p
}

func (p *privileges) noteDoubt(why string) { p.doubt = cmp.Or(p.doubt, "assumed: "+why) }

func (p *privileges) mayExist(path string) bool {
	_, err := os.Stat(p.at.In(path))
	return !isMissing(err)
}

// readFile returns the content of a system file, or "" if it is missing. Any other error is also
// recorded in p.doubt, because the unread file might grant privileges.
func (p *privileges) readFile(path string) (string, error) {
	f, err := openRegular(p.at.In(path))
	var text []byte
	if f != nil {
		defer func() { _ = f.Close() }()
		text, err = io.ReadAll(f)
	}
	if err != nil {
		p.noteDoubt(path + " cannot be read")
	}
	return string(text), err
}

// readAccounts loads the local accounts from /etc/passwd. If a name occurs twice, the first line wins,
// as in the C library.
func (p *privileges) readAccounts() {
	rows, err := p.readTable("passwd", 7)
	if err != nil {
		p.gaps = append(p.gaps, describeUnread("", err))
	}

	seen := map[string]bool{}
	for _, f := range rows {
		uid, errUID := strconv.Atoi(f[2])
		gid, errGID := strconv.Atoi(f[3])
		if errUID == nil && errGID == nil && !seen[f[0]] {
			p.local = append(p.local, sshkeys.Account{Name: f[0], UID: uid, GID: gid, Home: cmp.Or(f[5], "/")})
			seen[f[0]] = true
		}
	}
}

// readNameServices records the directory services in nsswitch.conf(5), such as LDAP, that can supply
// accounts, groups or sudo rules.
func (p *privileges) readNameServices() {
	text, err := p.readFile("/etc/nsswitch.conf")
	if err != nil {
		p.gaps = append(p.gaps, unchecked.Check{Kind: unchecked.Directory, Reason: err.Error()})
	}

	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(nssPunctuation().ReplaceAllString(line, " "))
		if len(words) == 0 || !slices.Contains([]string{"passwd", "group", "initgroups", "sudoers"}, words[0]) {
			continue
		}

		for _, service := range words[1:] {
			if p.isDirectory(service) {
				p.noteDirectory(words[0], service)
			}
		}
	}
}

// nssPunctuation matches the parts of an nsswitch.conf line that are to be ignored: the colon after the
// database name, and actions such as [NOTFOUND=return].
var nssPunctuation = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`:|\[[^\]]*\]`) })

func (p *privileges) isDirectory(service string) bool {
	if service == "sss" {
		// RHEL and Ubuntu list sss even if sssd is unused, so check whether it is configured.
		snippets, err := os.ReadDir(p.at.In("/etc/sssd/conf.d"))
		return p.mayExist("/etc/sssd/sssd.conf") || len(snippets) > 0 || (err != nil && !isMissing(err))
	}
	return !slices.Contains([]string{"files", "systemd", "compat"}, service) // for compat, readTable looks for NIS entries
}

func (p *privileges) noteDirectory(database, service string) {
	p.noteDoubt("a directory service may give rights: " + service)
	gap := unchecked.Check{
		Kind:    unchecked.Directory,
		Subject: service,
		Reason:  "the accounts of " + service + " in /etc/nsswitch.conf cannot be listed",
		Lasting: unchecked.DirectoryService,
	}
	if database == "passwd" && !slices.Contains(p.gaps, gap) {
		p.hasDirectory = true
		p.gaps = append(p.gaps, gap)
	}
}

func (p *privileges) describeAccount(a sshkeys.Account) account {
	out := account{Account: a}
	words := []string{a.Name, "#" + strconv.Itoa(a.UID)}
	for _, id := range append([]string{strconv.Itoa(a.GID)}, p.memberOf[a.Name]...) {
		words = append(words, "%#"+id)
		if p.groupNames[id] != "" {
			out.groups = append(out.groups, p.groupNames[id])
			words = append(words, "%"+p.groupNames[id])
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

	out.isAdmin = out.privilege != ""
	out.privilege = cmp.Or(out.privilege, p.doubt)
	return out
}

// listAccounts returns the local accounts, starting with those known to be able to become root. It
// omits root itself, and any alias with the same UID and home directory.
func (p *privileges) listAccounts(root sshkeys.Account) []account {
	var first, others []account
	for _, local := range p.local {
		switch a := p.describeAccount(local); {
		case a.Name == root.Name || (a.UID == root.UID && a.Home == root.Home):
		case a.isAdmin:
			first = append(first, a)
		default:
			others = append(others, a)
		}
	}
	return append(first, others...)
}

// readTable splits the lines of /etc/passwd or /etc/group into fields, and returns the rows with the
// expected number of fields. A line that starts with "+" pulls in NIS entries, and is recorded as the
// use of a directory service.
func (p *privileges) readTable(database string, fields int) (rows [][]string, err error) {
	text, err := p.readFile("/etc/" + database)
	for line := range strings.Lines(text) {
		if f := strings.Split(strings.TrimSpace(line), ":"); strings.HasPrefix(line, "+") {
			p.noteDirectory(database, "compat")
		} else if len(f) == fields {
			rows = append(rows, f)
		}
	}
	return rows, err
}
