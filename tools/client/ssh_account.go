package client

import (
	"context"
	"os/exec"
	"slices"
	"strings"
)

const root = "root"

// sudoUnlessRoot is a command prefix that runs the following command as root, using sudo unless the UID
// is already 0. It starts sh explicitly, because the account's login shell could be any shell.
const sudoUnlessRoot = `sh -c '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"' sh `

// FormatAsRoot returns a shell command line with which the given account can run a command as root. The
// command must be a simple one, without pipes or other shell operators.
func FormatAsRoot(account, command string) string {
	if account == root {
		return command
	}
	return sudoUnlessRoot + command
}

// ListAccounts returns the SSH user names to try on a host, in order, when the user has not specified
// one. The parameter proven is an account that has already worked in this cluster, or "".
//
// If ssh's configuration sets a user name specifically for this host, that name comes first. The
// account that has worked comes next, and then root. If there is neither such a name nor such an
// account, ssh's default user name is tried after root. It comes last because it is often a personal
// account, and sshd penalizes failed logins.
func ListAccounts(ctx context.Context, host, proven string) []string {
	configured := readSSHConfig(ctx, "--", host)["user"]
	general := readSSHConfig(ctx, "-o", "CanonicalizeHostname=no", "--", "any.invalid")["user"]
	return orderAccounts(configured, general, proven)
}

func orderAccounts(configured, general, proven string) (accounts []string) {
	order := []string{root, configured}
	if configured != general {
		order = []string{configured, proven, root}
	} else if proven != "" {
		order = []string{proven, root}
	}
	for _, account := range order {
		if account != "" && !slices.Contains(accounts, account) {
			accounts = append(accounts, account)
		}
	}
	return accounts
}

// readSSHConfig returns the settings that ssh would use with these arguments. It connects to nothing.
func readSSHConfig(ctx context.Context, args ...string) map[string]string {
	// Ignore errors here. If ssh cannot run, the later login attempt reports that.
	out, _ := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, args...)...).Output()
	config := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[key] = value
	}
	return config
}

// usesProxy reports whether config, a result of readSSHConfig, makes ssh connect through a jump host or
// another program.
func usesProxy(config map[string]string) bool {
	return config["proxyjump"] != "" || config["proxycommand"] != ""
}
