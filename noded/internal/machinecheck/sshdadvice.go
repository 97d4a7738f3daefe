package machinecheck

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

// A refusal names its setting, and the file and line if sshd logs them.
var (
	settingName  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`its configuration says (\w+) `) })
	settingPlace = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`its configuration says .*? \((/[^():]+):(\d+)[,)]`)
	})
	matchLine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^\s*match\s`) })
)

// workingValues are the values that Rolekey needs.
var workingValues = map[string]string{
	"PermitRootLogin": "prohibit-password", "PubkeyAuthentication": "yes", "AuthenticationMethods": "publickey",
	"MaxSessions": "10", "RefuseConnection": "no", "AuthorizedKeysFile": ".ssh/authorized_keys", "ExposeAuthInfo": "yes",
}

// setting is a line of sshd's configuration.
type setting struct {
	name string
	file string // "": not known
	line int
}

func parseSetting(refusal string) (s setting) {
	if match := settingName().FindStringSubmatch(refusal); match != nil {
		s.name = match[1]
	}
	if match := settingPlace().FindStringSubmatch(refusal); match != nil {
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

// adviseOnRefusal returns the remedy for a finding that names a setting of sshd. It changes
// nothing for other accounts, unless the setting is in a Match block that covers them.
func (m *Machine) adviseOnRefusal(ctx context.Context, a sshkeys.Account, refusal string) string {
	s := parseSetting(refusal)
	value, known := workingValues[s.name]
	switch {
	case s.name == "PubkeyAcceptedAlgorithms" || s.name == "RequiredRSASize":
		return m.adviseOnKeyType(ctx)
	case s.name == "UsePAM":
		return "usermod -p '*' " + quoteWord(a.Name)
	case strings.Contains(refusal, "which noded.toml names"):
		return joinCommands(`sed -i '/^\s*authorized_keys\s*=/d' `+quoteWord(m.Paths.NodedConfig()), restartNoded)
	case s.file != "" && (s.name == "AllowUsers" || s.name == "AllowGroups" && a.GID == 0):
		return joinCommands(fmt.Sprintf("sed -i '%da %s %s' %s", s.line, s.name, a.Name, quoteWord(s.file)), m.restartSSHD())
	case known && s.file != "" && s.followsMatch():
		return joinCommands(fmt.Sprintf("sed -i '%dc %s %s' %s", s.line, s.name, value, quoteWord(s.file)), m.restartSSHD())
	case known:
		return joinCommands(m.setForAccount(a.Name, s.name, value), m.restartSSHD())
	}
	return "Change what the finding names, then: " + m.restartSSHD()
}

// adviseOnKeyType names a kind of key that sshd accepts.
func (m *Machine) adviseOnKeyType(ctx context.Context) string {
	for _, spec := range []cluster.SSHKeySpec{{Type: "ed25519"}, {Type: "ecdsa", Bits: 256}, {Type: "ecdsa", Bits: 384}, {Type: "ecdsa", Bits: 521}, {Type: "rsa"}} {
		if refusals, err := m.judgeKeys(ctx, []cluster.SSHKey{DescribeKey(spec)}); err != nil || len(refusals) > 0 {
			continue
		}
		kind := spec.Type
		if spec.Type == "rsa" {
			kind += " --ssh-key-bits=4096"
		} else if spec.Bits > 256 {
			kind += fmt.Sprintf(" --ssh-key-bits=%d", spec.Bits)
		}
		if m.isMember() {
			return fmt.Sprintf("gnt-cluster modify --ssh-key-type=%s  # on the master", kind)
		}
		return fmt.Sprintf("Create the cluster with the option --ssh-key-type=%s. If it exists, run on its master: gnt-cluster modify --ssh-key-type=%s", kind, kind)
	}
	return "Add ssh-ed25519 or ecdsa-sha2-nistp256 to PubkeyAcceptedAlgorithms, then: " + m.restartSSHD()
}

// setForAccount returns a command that overrides a global setting of sshd for one account.
func (m *Machine) setForAccount(account, name, value string) string {
	if strings.Contains(value, " ") {
		value = `"` + value + `"`
	}
	return appendLines(m.SSH.ConfigFile, "", "Match User "+account, "  "+name+" "+value)
}

// restartSSHD returns a command that has sshd read its configuration, if that is valid. Sessions
// go on. A reload would end an sshd that ssh.socket has started.
func (m *Machine) restartSSHD() string {
	unit := "sshd"
	if atomicfile.Exists(m.Paths.In("/lib/systemd/system/ssh.service")) {
		unit = "ssh"
	}
	return "sshd -t && systemctl try-restart " + unit
}
