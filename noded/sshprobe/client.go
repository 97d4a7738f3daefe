package sshprobe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

const clientTimeout = 3 * time.Second

// ListClientProblems returns the reasons why a plain "ssh NODE", without options, would not use the
// settings in want. It runs ssh -G, which prints the configuration and makes no connection. home is root's
// home directory.
//
// The result is not cached, because ssh may include any file and run any command (Match exec).
func ListClientProblems(ctx context.Context, at paths.Layout, home string, want rpc.SSHWay) []string {
	program, err := exec.LookPath("ssh")
	if err != nil {
		return nil // ssh is not installed
	}

	ctx, cancel := slack.WithTimeout(ctx, clientTimeout)
	defer cancel()

	problems := askSSH(ctx, program, at, home, want)
	if len(problems) > 0 && ctx.Err() != nil {
		return []string{"root's ssh did not print its configuration in time: the machine is busy, or a 'Match exec' hangs"}
	}
	return problems
}

func askSSH(ctx context.Context, program string, at paths.Layout, home string, want rpc.SSHWay) []string {
	config := at.In("/etc/ssh/ssh_config")
	_, err := os.Stat(config)
	missing := errors.Is(err, fs.ErrNotExist)

	cmd := exec.CommandContext(ctx, program, clientArgs(at, config, missing, want.Name)...)
	var out, problem bytes.Buffer
	cmd.Env = append(os.Environ(), "HOME="+home)
	cmd.Stdout = &out
	cmd.Stderr = &problem
	cmd.WaitDelay = slack.Add(time.Second)

	if err := cmd.Run(); err != nil {
		return []string{fmt.Sprintf("root's ssh refuses its configuration: %.300s", strings.Join(strings.Fields(problem.String()+" "+err.Error()), " "))}
	}
	return plainProblems(out.String(), want, at.SSHDropIn(), includeAdvice(config, missing, at.SSHDropIn()))
}

// clientArgs returns the arguments that make ssh print its configuration for the given node. A missing
// configuration file is not passed with -F: ssh tolerates a missing default configuration, but not a
// missing -F file.
func clientArgs(at paths.Layout, config string, missing bool, node cluster.Name) []string {
	args := []string{"-G", string(node)}
	switch {
	case at.Root == "":
		return args
	case missing:
		config = "none"
	}
	return append([]string{"-F", config}, args...)
}

// includeAdvice returns instructions for including dropIn in the given ssh configuration file. The
// parameter missing is true if that configuration file does not exist.
func includeAdvice(config string, missing bool, dropIn string) string {
	line := fmt.Sprintf("'Include %s/*.conf'", filepath.Dir(dropIn))
	if missing {
		return fmt.Sprintf("create the missing file %s with the line %s", config, line)
	}
	return fmt.Sprintf("put %s at the beginning of %s", line, config)
}

// plainProblems compares the output of ssh -G, the parameter said, with the wanted settings, and
// describes the differences. The parameter advice is the fix to suggest if ssh does not read the
// file dropIn at all.
func plainProblems(said string, want rpc.SSHWay, dropIn, advice string) (problems []string) {
	has := map[string][]string{}
	for line := range strings.Lines(said) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		has[name] = append(has[name], strings.Trim(value, `"`))
	}

	own := want.Agent != "" && slices.Contains(has["identityagent"], want.Agent)
	for _, id := range want.Identities {
		own = own || slices.Contains(has["identityfile"], id)
	}
	if !own && !slices.Contains(has["hostkeyalias"], string(want.Name)) {
		return []string{fmt.Sprintf("root's ssh does not read %s: %s", dropIn, advice)}
	}

	if !own {
		problems = append(problems, "IdentityFile: this node's key for the cluster is not offered")
	}
	for _, o := range []struct{ name, key, want string }{
		{"User", "user", want.User},
		{"Port", "port", fmt.Sprint(want.Port)},
		{"HostKeyAlias", "hostkeyalias", string(want.Name)},
		{"ProxyCommand", "proxycommand", "none"},
		{"ProxyJump", "proxyjump", "none"},
		{"PubkeyAuthentication", "pubkeyauthentication", "true"},
		{"RemoteCommand", "remotecommand", "none"},
	} {
		if got := has[o.key]; len(got) > 0 && got[0] != o.want && !(o.want == "true" && got[0] == "yes") {
			problems = append(problems, fmt.Sprintf("%s is %.100q instead of %s", o.name, got[0], o.want))
		}
	}

	if len(problems) == 0 {
		return nil
	}
	return []string{"root's ssh does not use the settings of " + dropIn + ", because a file that it reads before has others: " + strings.Join(problems, "; ")}
}
