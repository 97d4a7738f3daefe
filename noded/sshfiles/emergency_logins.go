package sshfiles

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"rolekey/internal/atomicfile"
	"rolekey/internal/lists"
	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
	"rolekey/noded/sshd"
	"rolekey/noded/system"
	"rolekey/sshkeys"
)

// LoginKind is one kind of login to the managed account. Logins are of the same kind if sshd's
// configuration does not distinguish them.
type LoginKind struct {
	Files []sshkeys.File // the key files, in the order in which sshd reads them

	config  sshkeys.Config // zero if sshd's configuration is not known
	account outcome        // whether sshd admits the account, whatever the key

	// isUnsampled is true if l stands for the logins that no sample covers, for which sshd may read further
	// files.
	isUnsampled bool
}

// AssumeAdmitted returns a copy of l in which sshd is assumed to admit the account. The copy ignores the
// certain or possible refusals that apply to all keys alike.
func (l LoginKind) AssumeAdmitted() LoginKind {
	l.account = passed
	return l
}

// LoginKinds asks sshd how it treats each kind of login, and caches the answers until sshd's configuration
// changes. The zero value is ready to use, and its methods may be called concurrently.
type LoginKinds struct {
	mu         sync.Mutex
	generation int                       // the value of sshd.Settings.Answer to which answers belongs
	answers    map[string]sshkeys.Config // indexed by the result of sshkeys.Config.Alike
}

// List returns the kinds of login to the account in set, from any address. The result is never empty: if
// sshd's configuration is not known, it has one Login with which no key certainly opens the account.
func (c *LoginKinds) List(ctx context.Context, server *sshd.Server, set *sshd.Settings, at paths.Layout) (list []LoginKind) {
	program := server.Program(ctx)
	samples, err := c.sampleLogins(ctx, server, set, program)
	isPartial := errors.Is(err, sshkeys.ErrNotCovered)
	if len(samples) == 0 || (err != nil && !isPartial) || runsWithOtherConfig(server, set, at) {
		return []LoginKind{{Files: describeFiles(set, set.Reads()), account: outcome{KeyUnsure, readiness.CauseNoConfig, ""}}}
	}

	who := sshkeys.Visitor{Locked: sshd.IsPasswordLocked(at, set.Account.Name)}
	if slices.ContainsFunc(samples, func(s sshkeys.Sample) bool { return s.Config.ChecksGroups() }) {
		who.Groups = sshd.ListGroups(ctx, set.Account.Name)
	}

	var allFiles []string
	for _, s := range samples {
		who.From, who.Host = s.Login.From, s.Login.Host
		files := listKeyFiles(s.Config, set, program.Version)
		allFiles = lists.AppendNew(allFiles, files...)
		list = append(list, LoginKind{
			Files:   describeFiles(set, files),
			config:  s.Config,
			account: judgeFaults(s.Config.ListShellFaults(set.Account, who)),
		})
	}

	if isPartial {
		uncertainty := outcome{KeyUnsure, readiness.CauseSetting, "Match, AllowUsers or DenyUsers"}
		list = append(list, LoginKind{Files: describeFiles(set, allFiles), account: uncertainty, isUnsampled: true})
	}
	return list
}

// sampleLogins returns a sample of each kind of login. It returns none if sshd's configuration is not known.
func (c *LoginKinds) sampleLogins(ctx context.Context, server *sshd.Server, set *sshd.Settings, program sshkeys.SSHD) ([]sshkeys.Sample, error) {
	asked := server.Questions()
	if !set.Told() || server.Problem() != "" || len(asked) == 0 {
		return nil, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answers == nil || c.generation != set.Answer {
		c.answers = map[string]sshkeys.Config{}
		c.generation = set.Answer
	}

	known := asked[0].Answer // every answer has the conditions of all Match lines
	for _, q := range asked {
		c.answers[known.Alike(q.Login)] = q.Answer
	}

	return server.SampleLogins(set, set.Account.Name, func(l sshkeys.Login) (sshkeys.Config, error) {
		kind := known.Alike(l)
		if config, ok := c.answers[kind]; ok {
			return config, nil
		}
		config, err := program.Ask(ctx, l)
		if err == nil {
			c.answers[kind] = config
		}
		return config, err
	})
}

// runsWithOtherConfig reports whether the sshd in the pid file was started with another configuration
// file than the one about which noded asks.
func runsWithOtherConfig(server *sshd.Server, set *sshd.Settings, at paths.Layout) bool {
	return slices.ContainsFunc(sshd.Listeners(set.PidFile(), false), func(pid int) bool {
		title := system.Proc.Title(pid) // empty while sshd reloads
		running := sshkeys.FindConfigFile(title)
		if running == "" && title != "" && atomicfile.Exists(at.SSHDConfig()) {
			// Without this file, sshd has another default, such as openSUSE's /usr/etc/ssh/sshd_config.
			running = at.SSHDConfig()
		}
		return running != "" && running != server.ConfigFile() && !isSameKeyFile(running, server.ConfigFile())
	})
}

// judgeFaults returns the outcome for a login with these faults, which come from package sshkeys.
func judgeFaults(faults fault.List) outcome {
	worst := passed
	for _, f := range faults {
		o := outcome{KeyRefused, readiness.CauseSetting, f.Setting}
		if f.Code == readiness.MayRefuse {
			o.verdict = KeyUnsure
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
func (l LoginKind) judgeUsualFile(a sshkeys.Account) outcome {
	usual := filepath.Join(a.Home, ".ssh/authorized_keys")
	var names []string
	for _, f := range l.Files {
		if f.Path == usual || isSameKeyFile(f.Path, usual) {
			return l.account.and(judgeFile(f))
		}
		names = append(names, f.Path)
	}
	return l.account.and(outcome{KeyRefused, readiness.CauseOtherFile, strings.Join(names, ", ")})
}

func isSameKeyFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}
