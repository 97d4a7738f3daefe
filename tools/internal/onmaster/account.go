package onmaster

import (
	"context"
	"os/exec"
	"slices"
	"strings"
)

const root = "root"

// sudoUnlessRoot runs its arguments as root. It starts sh, because the account may have any shell.
const sudoUnlessRoot = `sh -c '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"' sh `

// FormatAsRoot returns what an account must run so that a simple command runs as root.
func FormatAsRoot(account, command string) string {
	if account == root {
		return command
	}
	return sudoUnlessRoot + command
}

// ListAccounts returns the accounts to try on a host for which the person has named none. proven has
// worked in this cluster, or is "".
//
// A user that ssh's configuration sets for this host comes first. The one that ssh uses for any host
// is often a personal account, so it comes after root: sshd penalizes failed logins.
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
	out, _ := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, args...)...).Output() // the login reports an error
	config := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[key] = value
	}
	return config
}
