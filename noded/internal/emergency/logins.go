package emergency

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/internal/finding/fault"
	"rolekey/internal/lists"
	"rolekey/internal/paths"
	"rolekey/internal/readiness"
	"rolekey/internal/shadowfile"
	"rolekey/internal/slack"
	"rolekey/noded/processes"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// Login is one kind of login to the managed account. Logins are of the same kind if no Match line of
// sshd's configuration distinguishes them.
type Login struct {
	Files []sshkeys.File // the key files, in the order in which sshd reads them

	config  sshkeys.Config // zero if sshd's configuration is not known
	account outcome        // whether sshd admits the account, whatever the key
}

// AssumeAdmitted returns l without the doubts and refusals that apply to all keys alike.
func (l Login) AssumeAdmitted() Login {
	l.account = passed
	return l
}

// Logins asks sshd how it treats each kind of login, and caches the answers until sshd's configuration
// changes. The zero value is ready to use, and its methods may be called concurrently.
type Logins struct {
	mu         sync.Mutex
	generation int                       // the value of sshd.Settings.Answer to which answers belongs
	answers    map[string]sshkeys.Config // indexed by the result of sshkeys.Config.Alike
}

// List returns the kinds of login to the account in set, from any address. The result is never empty: if
// sshd's configuration is not known, it has one Login with which no key certainly opens the account.
func (c *Logins) List(ctx context.Context, server *sshd.Server, set *sshd.Settings, at paths.Layout) (list []Login) {
	program := server.Program(ctx)
	configs := c.askAboutAll(ctx, server, set, program)
	if len(configs) == 0 || runsWithOtherConfig(server, set, at) {
		return []Login{{Files: describeFiles(set, set.Reads()), account: outcome{Unsure, readiness.CauseNoConfig, ""}}}
	}

	who := sshkeys.Visitor{Host: readiness.AnyClient, Locked: shadowfile.IsLocked(at, set.Account.Name)}
	findGroups := sync.OnceValue(func() []string { return listGroups(ctx, set.Account.Name) })
	needsGroups := func(f fault.Fault) bool { return f.Setting == "AllowGroups" || f.Setting == "DenyGroups" }
	for _, config := range configs {
		if slices.ContainsFunc(config.ListFaults(set.Account, who), needsGroups) {
			who.Groups = findGroups()
		}
		list = append(list, Login{
			Files:   describeFiles(set, listKeyFiles(config, set, program.Version)),
			config:  config,
			account: judgeFaults(config.ListFaults(set.Account, who)),
		})
	}
	return list
}

// askAboutAll returns sshd's configuration for each kind of login. It returns nil if sshd does not
// report one of them.
func (c *Logins) askAboutAll(ctx context.Context, server *sshd.Server, set *sshd.Settings, program sshkeys.SSHD) (configs []sshkeys.Config) {
	asked := server.Questions()
	if !set.Told() || server.Problem() != "" || len(asked) == 0 {
		return nil
	}

	// Every answer has the conditions of all Match lines. If none depends on the connection, there is only
	// one kind of login.
	known := asked[0].Answer
	if known.Alike(asked[0].Login) == "" {
		return []sshkeys.Config{known}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answers == nil || c.generation != set.Answer {
		c.answers = map[string]sshkeys.Config{}
		c.generation = set.Answer
	}

	for _, login := range known.SampleLogins(set.Account.Name, listLocalEnds(known, set.Port)) {
		kind := known.Alike(login)
		if _, ok := c.answers[kind]; !ok {
			config, err := program.Ask(ctx, login)
			if err != nil {
				return nil
			}
			c.answers[kind] = config
		}
		configs = append(configs, c.answers[kind])
	}
	return configs
}

// listLocalEnds returns the addresses and ports of this machine at which sshd accepts connections. The
// given port is used if the configuration names no address.
func listLocalEnds(c sshkeys.Config, port uint16) (ends []netip.AddrPort) {
	own := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	devices, _ := net.InterfaceAddrs() // without the list, loopback stands for all addresses
	for _, a := range devices {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p.Addr())
		}
	}

	for _, listen := range c.Listen {
		if !listen.Addr().IsUnspecified() {
			ends = append(ends, listen)
			continue
		}
		for _, a := range own {
			ends = append(ends, netip.AddrPortFrom(a, listen.Port()))
		}
	}

	if len(ends) == 0 {
		return []netip.AddrPort{netip.AddrPortFrom(own[0], port)}
	}
	return ends
}

// runsWithOtherConfig reports whether the sshd in the pid file was started with another configuration
// file than the one about which noded asks.
func runsWithOtherConfig(server *sshd.Server, set *sshd.Settings, at paths.Layout) bool {
	return slices.ContainsFunc(sshd.Listeners(set.PidFile(), false), func(pid int) bool {
		title := processes.System.Title(pid) // empty while sshd reloads
		running := sshkeys.FindConfigFile(title)
		if running == "" && title != "" && atomicfile.Exists(at.SSHDConfig()) {
			// Without this file, sshd has another default, such as openSUSE's /usr/etc/ssh/sshd_config.
			running = at.SSHDConfig()
		}
		return running != "" && running != server.ConfigFile() && !isSameFile(running, server.ConfigFile())
	})
}

// listGroups returns the names of the account's groups, or nil if they are not known. It runs id(1),
// because package os/user does not see the groups of a directory service, which sshd does.
func listGroups(ctx context.Context, account string) []string {
	ctx, cancel := slack.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	cmd := exec.CommandContext(ctx, "id", "-Gnz", "--", account)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil || len(out) == 0 {
		return nil
	}
	return strings.Split(string(bytes.TrimRight(out, "\x00")), "\x00")
}

// judgeFaults returns the outcome for a login with these faults, which come from sshkeys.Config.ListFaults.
func judgeFaults(faults fault.List) outcome {
	worst := passed
	for _, f := range faults {
		o := outcome{Refused, readiness.CauseSetting, f.Setting}
		if f.Code == readiness.MayRefuse {
			o.verdict = Unsure
		}
		if f.Place != "" {
			o.place += " (" + f.Place + ")"
		}
		worst = worst.and(o)
	}
	return worst
}

// listKeyFiles returns the key files that sshd reads with the given configuration, in sshd's order.
func listKeyFiles(c sshkeys.Config, set *sshd.Settings, v sshkeys.Version) (files []string) {
	if len(c.AuthorizedKeysFile) == 0 { // sshd did not report the setting
		return set.Reads()
	}

	listed, _ := c.AllAuthorizedKeys(set.Account) // after an error, sshd reads no file either
	for _, path := range listed {
		if sshkeys.IsPattern(path) {
			files = lists.AppendNew(files, sshkeys.ExpandPattern(path)...)
		} else {
			files = lists.AppendNew(files, path)
		}
	}

	// Add the files with blanks in their names, whose position is not known.
	files = lists.AppendNew(files, c.FindKeyFiles(set.Account, v)...)
	return slices.DeleteFunc(files, func(path string) bool { return !c.ReadsFile(set.Account, v, path) })
}

func describeFiles(set *sshd.Settings, paths []string) (files []sshkeys.File) {
	for _, path := range paths {
		files = append(files, set.File(path))
	}
	return files
}

// judgeUsualFile checks whether a key would open the account if ssh-copy-id installed it.
func (l Login) judgeUsualFile(a sshkeys.Account) outcome {
	usual := filepath.Join(a.Home, ".ssh/authorized_keys")
	var names []string
	for _, f := range l.Files {
		if f.Path == usual || isSameFile(f.Path, usual) {
			return l.account.and(judgeFile(f))
		}
		names = append(names, f.Path)
	}
	return l.account.and(outcome{Refused, readiness.CauseOtherFile, strings.Join(names, ", ")})
}

func isSameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}
