package check

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/internal/safetext"
	"rolekey/sshkeys"
)

var (
	settingPlace = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(/[^():]+):(\d+)(,|$)`) })
	matchLine    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^\s*match\s`) })
)

// workingValues maps sshd settings to values with which Rolekey works. Remedies suggest these values.
var workingValues = map[string]string{
	"PermitRootLogin": "prohibit-password", "PubkeyAuthentication": "yes", "AuthenticationMethods": "publickey",
	"MaxSessions": "10", "RefuseConnection": "no", "AuthorizedKeysFile": ".ssh/authorized_keys", "ExposeAuthInfo": "yes",
}

// setting is a line of sshd's configuration.
type setting struct {
	name string
	file string // configuration file that contains the line; "" if unknown
	line int
}

// locateSetting returns the sshd setting that causes the given fault. The result includes the file and
// line of the setting's first occurrence, if they are known.
func locateSetting(refusal fault.Fault) setting {
	s := setting{name: refusal.Setting}
	if match := settingPlace().FindStringSubmatch(refusal.Place); match != nil {
		s.file = match[1]
		s.line, _ = strconv.Atoi(match[2])
	}
	return s
}

// followsMatch reports whether the setting is in a Match block of its file.
func (s setting) followsMatch() bool {
	text, _ := os.ReadFile(s.file)
	lines := strings.Split(string(text), "\n")
	return slices.ContainsFunc(lines[:min(s.line, len(lines))], matchLine().MatchString)
}

// adviseOnRefusal returns the remedy for a fault that an sshd setting causes for the given account. The
// suggested commands normally affect only that account. If the setting is in a Match block, they affect
// all accounts that the block covers.
func (m *Machine) adviseOnRefusal(ctx context.Context, a sshkeys.Account, refusal fault.Fault) remedies {
	s := locateSetting(refusal)
	value, known := workingValues[s.name]
	switch {
	case s.name == "PubkeyAcceptedAlgorithms" || s.name == "RequiredRSASize":
		return m.adviseOnKeyType(ctx)
	case s.name == "UsePAM":
		return runHere("usermod -p '*' " + safetext.QuoteWord(a.Name))
	case refusal.Code == fault.NoPlainFile:
		// Advise extending the AuthorizedKeysFile setting rather than replacing it. sshd may need the
		// existing wildcard patterns to find other keys.
		return giveAdvice("add a plain file, such as .ssh/authorized_keys, to the end of that setting").addStep(m.restartSSHD())
	case refusal.Code == fault.UnusedFile:
		return runHere(`sed -i --follow-symlinks '/^\s*authorized_keys\s*=/d' `+safetext.QuoteWord(m.Paths.NodedConfig()), restartNoded)
	case s.file != "" && (s.name == "AllowUsers" || (s.name == "AllowGroups" && a.GID == 0)):
		return runHere(fmt.Sprintf("sed -i --follow-symlinks '%da %s %s' %s", s.line, s.name, a.Name, safetext.QuoteWord(s.file)), m.restartSSHD())
	case known && s.file != "" && s.followsMatch():
		return runHere(fmt.Sprintf("sed -i --follow-symlinks '%dc %s %s' %s", s.line, s.name, value, safetext.QuoteWord(s.file)), m.restartSSHD())
	case known:
		return runHere(m.setForAccount(a.Name, s.name, value), m.restartSSHD())
	}

	return giveAdvice("change what the finding names").addStep(m.restartSSHD())
}

// adviseOnKeyType returns a remedy that switches the cluster to an SSH key type that this sshd accepts.
// If there is no such type, it advises changing sshd's configuration.
func (m *Machine) adviseOnKeyType(ctx context.Context) remedies {
	for _, spec := range []cluster.SSHKeySpec{
		{Type: "ed25519"},
		{Type: "ecdsa", Bits: 256},
		{Type: "ecdsa", Bits: 384},
		{Type: "ecdsa", Bits: 521},
		{Type: "rsa", Bits: 4096},
		{Type: "rsa", Bits: cluster.MaxRSABits},
	} {
		if refusals, err := m.judgeKeys(ctx, []cluster.SSHKey{sshkeys.MakePlaceholder(spec)}); err != nil || len(refusals) > 0 {
			continue
		}

		kind := spec.Type
		if spec.Bits > 256 {
			kind += fmt.Sprintf(" --ssh-key-bits=%d", spec.Bits)
		}

		modify := runOnMaster("gnt-cluster modify --ssh-key-type=" + kind)
		if m.isMember() {
			return modify
		}
		return append(giveAdvice("create the cluster with the option --ssh-key-type="+kind), modify...).addCondition("if it exists, on its master")
	}

	return giveAdvice("add ssh-ed25519 or ecdsa-sha2-nistp256 to PubkeyAcceptedAlgorithms").addStep(m.restartSSHD())
}

// setForAccount returns a command that overrides a global setting of sshd for one account.
func (m *Machine) setForAccount(account, name, value string) string {
	if strings.Contains(value, " ") {
		value = `"` + value + `"`
	}
	return appendLines(m.SSH.ConfigFile, "", "Match User "+account, "  "+name+" "+value)
}

// restartSSHD returns a command that validates sshd's configuration and then restarts sshd. Open
// sessions survive the restart. The command does not use a reload, because a reload terminates an sshd
// that was started by ssh.socket.
func (m *Machine) restartSSHD() string {
	return "sshd -t && systemctl try-restart " + cmp.Or(FindSSHDUnit(m.Paths), "sshd")
}

// FindSSHDUnit returns the name of sshd's systemd service on this machine, or "" if there is none. It
// tries "ssh" first, because on Debian "sshd" is an alias that exists only while "ssh" is enabled.
func FindSSHDUnit(at paths.Layout) string {
	for _, unit := range []string{"ssh", "sshd"} {
		for _, top := range []string{"/etc", "/lib", "/usr/lib"} {
			if info, err := os.Stat(at.In(top + "/systemd/system/" + unit + ".service")); err == nil {
				if info.Mode().IsRegular() {
					return unit
				}
				break // the unit is masked (linked to /dev/null)
			}
		}
	}
	return ""
}
