package access

import (
	"cmp"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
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
	groupNames map[string][]string // group names, keyed by group ID; several groups may share an ID
	memberOf   map[string][]string // supplementary group IDs, keyed by account name
	sudoers    []sudoers           // one for each policy that sudo or sudo-rs may use

	// uncertainty is the reason why privileges could not be fully determined, or "". If it is set, every
	// account is assumed to be able to become root.
	uncertainty  string
	hasDirectory bool              // accounts may also come from a directory service
	gaps         []fault.Unchecked // reasons why the list of accounts may be incomplete
}

func readPrivileges(at paths.Layout) *privileges {
	p := &privileges{at: at, groupNames: map[string][]string{}, memberOf: map[string][]string{}}
	p.readNameServices()
	p.readAccounts()

	groups, _ := p.readTable("group", 4)
	for _, f := range groups {
		p.groupNames[f[2]] = append(p.groupNames[f[2]], f[0])
		for name := range strings.SplitSeq(f[3], ",") {
			name = strings.TrimSpace(name) // the C library skips spaces after a comma
			p.memberOf[name] = append(p.memberOf[name], f[2])
		}
	}

	for _, path := range p.listPolicyFiles() {
		p.sudoers = append(p.sudoers, p.readSudoers(path))
	}
	if slices.ContainsFunc([]string{"/etc/doas.conf", "/etc/doas.d", "/usr/local/etc/doas.conf"}, p.mayExist) {
		p.noteUncertainty("doas is configured")
	}
	return p
}

func (p *privileges) noteUncertainty(why string) {
	p.uncertainty = cmp.Or(p.uncertainty, "assumed: "+why)
}

func (p *privileges) mayExist(path string) bool {
	_, err := os.Stat(p.at.In(path))
	return !isMissing(err)
}

// readFile returns the content of a system file, or "" if it is missing. Any other error is also
// recorded in p.uncertainty, because the unread file might grant privileges.
func (p *privileges) readFile(path string) (string, error) {
	f, err := openRegular(p.at.In(path))
	var text []byte
	if f != nil {
		defer func() { _ = f.Close() }()
		text, err = io.ReadAll(f)
	}
	if err != nil {
		p.noteUncertainty(path + " cannot be read")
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
	text, err := p.readFile(p.findFirst("/etc/nsswitch.conf", "/usr/etc/nsswitch.conf"))
	if err != nil {
		p.gaps = append(p.gaps, fault.Unchecked{Kind: fault.UncheckedDirectory, Reason: err.Error()})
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
var nssPunctuation = compileOnce(`:|\[[^\]]*\]`)

func (p *privileges) isDirectory(service string) bool {
	if service == "sss" {
		// RHEL and Ubuntu list sss even if sssd is unused, so check whether it is configured.
		snippets, err := os.ReadDir(p.at.In("/etc/sssd/conf.d"))
		return p.mayExist("/etc/sssd/sssd.conf") || len(snippets) > 0 || (err != nil && !isMissing(err))
	}
	return !slices.Contains([]string{"files", "systemd", "compat"}, service) // for compat, readTable looks for NIS entries
}

func (p *privileges) noteDirectory(database, service string) {
	p.noteUncertainty("a directory service may give rights: " + service)
	gap := fault.Unchecked{
		Kind:    fault.UncheckedDirectory,
		Subject: service,
		Reason:  "the accounts of " + service + " in /etc/nsswitch.conf cannot be listed",
		Lasting: fault.SiteDirectoryService,
	}
	if database == "passwd" && !slices.Contains(p.gaps, gap) {
		p.hasDirectory = true
		p.gaps = append(p.gaps, gap)
	}
}

func (p *privileges) describeAccount(a sshkeys.Account) account {
	out := account{Account: a}
	words := []string{a.Name, "#" + strconv.Itoa(a.UID)}
	adminGroup := ""
	for _, id := range append([]string{strconv.Itoa(a.GID)}, p.memberOf[a.Name]...) {
		words = append(words, "%#"+id)
		for i, name := range p.groupNames[id] {
			words = append(words, "%"+name)
			if i == 0 { // sshd knows a group ID only by its first name
				out.groups = append(out.groups, name)
			}
			if slices.Contains(adminGroups, name) {
				adminGroup = cmp.Or(adminGroup, name)
			}
		}
	}

	switch {
	case a.UID == 0:
		out.privilege = "uid 0"
	case adminGroup != "":
		out.privilege = "group " + adminGroup
	case slices.ContainsFunc(p.sudoers, func(s sudoers) bool { return slices.ContainsFunc(words, s.hasRule) }):
		out.privilege = "named in sudoers"
	}

	out.isAdmin = out.privilege != ""
	out.privilege = cmp.Or(out.privilege, p.uncertainty)
	return out
}

// listAccounts returns the local accounts, starting with those known to be able to become root. It
// omits root itself, and any alias with the same UID and home directory.
func (p *privileges) listAccounts(root sshkeys.Account) []account {
	all := make([]account, len(p.local))
	adminOfUID := map[int]string{}
	for i, local := range p.local {
		all[i] = p.describeAccount(local)
		if all[i].isAdmin {
			adminOfUID[local.UID] = local.Name
		}
	}

	var first, others []account
	for _, a := range all {
		// The kernel does not distinguish accounts with the same UID, and sudo looks its caller up by UID.
		if admin := adminOfUID[a.UID]; admin != "" && !a.isAdmin {
			a.privilege = "same uid as " + admin
			a.isAdmin = true
		}

		switch {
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
// expected number of fields. As in the C library, a missing last field counts as empty. A line that
// starts with "+" pulls in NIS entries, and is recorded as the use of a directory service.
func (p *privileges) readTable(database string, fields int) (rows [][]string, err error) {
	text, err := p.readFile("/etc/" + database)
	for line := range strings.Lines(text) {
		f := strings.Split(strings.TrimSpace(line), ":")
		switch {
		case strings.HasPrefix(line, "+"):
			p.noteDirectory(database, "compat")
		case strings.HasPrefix(f[0], "#"):
		case len(f) == fields:
			rows = append(rows, f)
		case len(f) == fields-1:
			rows = append(rows, append(f, ""))
		}
	}
	return rows, err
}
