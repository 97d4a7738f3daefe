package selinux

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"rolekey/internal/paths"
	"rolekey/internal/safetext"
)

// socketType is the type that Rolekey's policy module gives noded's socket.
const socketType = "rolekey_socket_t"

// Problem is a misconfiguration that makes SELinux deny access in enforcing mode.
type Problem struct {
	Text   string // human-readable description; file names in it are not escaped
	Remedy string // shell command that fixes the problem, to be run as root on this machine
}

// FindProblems checks that Rolekey's SELinux policy module is loaded, and that the grants directory,
// noded's socket and the files for sshd and ssh are labeled correctly. keyFiles lists the files to
// which noded writes SSH keys.
//
// FindProblems changes nothing. It reports no problems if SELinux is disabled, or if the given Layout
// is relocated to a root other than /. The policy has no rules for relocated paths.
func FindProblems(ctx context.Context, at paths.Layout, keyFiles []string) ([]Problem, error) {
	if !Enabled() || at.In("/") != "/" {
		return nil, nil
	}

	socket, err := lookUpLabel(ctx, at.NodedSock(), "sock_file")
	if err != nil {
		return nil, err
	}

	forSSH, err := findMismatches(ctx, listSSHFiles(at, keyFiles)...)
	if err != nil {
		return nil, err
	}
	problems := describeMismatches(slices.DeleteFunc(forSSH, mismatch.isIncurable))
	if socket.typeName() != socketType {
		return append(problems, describeMissingModule(at)), nil
	}

	own, err := findMismatches(ctx, "-R", at.GrantsDir(), at.NodedSock())
	if len(own) > 0 {
		problems = append(problems, Problem{summarizeMismatches(own), formatRestoreOwn(at)})
	}
	return problems, err
}

// listSSHFiles returns the paths of keyFiles and of the other managed files that sshd and ssh read,
// each preceded by its directory. It omits duplicates and paths that do not exist.
func listSSHFiles(at paths.Layout, keyFiles []string) (list []string) {
	own := []string{filepath.Join(at.RootHome(), ".ssh", "known_hosts"), at.SSHDropIn(), at.SSHDDropIn(), at.SSHDAuthInfo()}
	for _, file := range slices.Concat(keyFiles, own) {
		for _, path := range []string{filepath.Dir(file), file} {
			if _, err := os.Lstat(path); err == nil && !slices.Contains(list, path) {
				list = append(list, path)
			}
		}
	}
	return list
}

// mismatch describes a file whose SELinux type (have) differs from the type that the policy specifies
// (want).
type mismatch struct{ path, have, want string }

// isIncurable reports whether sshd would be unable to read the file if it had the SELinux type that the
// policy specifies. Such a file works only with a label set by chcon(1), so running restorecon on it
// would lock root out.
func (m mismatch) isIncurable() bool { return m.want != "ssh_home_t" && m.want != "etc_t" }

// findMismatches finds mislabeled files by running restorecon with args in dry-run mode. restorecon
// skips files whose type the policy marks as customizable, such as the types for containers.
func findMismatches(ctx context.Context, args ...string) ([]mismatch, error) {
	if len(args) == 0 {
		return nil, nil
	}
	out, err := runTool(ctx, "restorecon", append([]string{"-n", "-v", "-i"}, args...)...)
	return parseMismatches(out), err
}

var relabelLine = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^Would relabel (/.*) from (\S+) to (\S+)$`)
})

func parseMismatches(out string) (list []mismatch) {
	for _, m := range relabelLine().FindAllStringSubmatch(out, -1) {
		list = append(list, mismatch{m[1], label(m[2]).typeName(), label(m[3]).typeName()})
	}
	return list
}

// describeMismatches returns a single Problem that covers all mislabeled files in list, or nil if list
// is empty.
func describeMismatches(list []mismatch) []Problem {
	if len(list) == 0 {
		return nil
	}
	remedy := "restorecon"
	for _, m := range list {
		remedy += " " + quoteWord(m.path)
	}
	return []Problem{{summarizeMismatches(list), remedy}}
}

func summarizeMismatches(list []mismatch) string {
	text := fmt.Sprintf("%s has the SELinux type %s instead of %s", list[0].path, list[0].have, list[0].want)
	if len(list) > 1 {
		text += fmt.Sprintf(" (%d wrong labels in all)", len(list))
	}
	return text
}

func describeMissingModule(at paths.Layout) Problem {
	prefix := "/usr"
	if program, err := os.Executable(); err == nil {
		prefix = filepath.Dir(filepath.Dir(program))
	}
	module := filepath.Join(prefix, "share/selinux/packages/rolekey.cil")
	return Problem{
		Text:   "the SELinux module rolekey is not loaded: confined services cannot read their grants, and sshd cannot ask noded for keys",
		Remedy: "semodule -X 200 -i " + quoteWord(module) + " -e rolekey && " + formatRestoreOwn(at),
	}
}

func formatRestoreOwn(at paths.Layout) string {
	return "restorecon -Ri " + at.GrantsDir() + " " + at.NodedSock()
}

// quoteWord quotes path, if necessary, for use as one argument in a shell command.
func quoteWord(path string) string {
	return safetext.QuoteUnlessPlain(path, "_./-")
}
