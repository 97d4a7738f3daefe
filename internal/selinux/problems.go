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

// Problem is something for which SELinux denies access when it is enforcing.
type Problem struct {
	Text   string // for people; names of files in it may have any characters
	Remedy string // a command line for root's shell on this machine
}

// FindProblems checks that Rolekey's policy module is loaded, and the labels of the grants, of noded's
// socket, and of the files for sshd and ssh. keyFiles are those that noded writes keys to. It changes
// nothing. It finds nothing if SELinux is disabled, or below another root, for which the policy has
// no rules.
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

// listSSHFiles returns the files that sshd and ssh read, each after its folder.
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

// mismatch is a file that has another type than the policy wants.
type mismatch struct{ path, have, want string }

// isIncurable reports whether sshd could not read the file with the policy's type either. Such a file
// works only by chcon(1), and restorecon would lock root out.
func (m mismatch) isIncurable() bool { return m.want != "ssh_home_t" && m.want != "etc_t" }

// findMismatches asks restorecon what it would change. It leaves out the types that the policy calls
// customizable, such as those for containers.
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

// describeMismatches returns one problem for all files, or none.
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

// quoteWord makes a path one word of a shell's command line.
func quoteWord(path string) string {
	return safetext.QuoteUnlessPlain(path, "_./-")
}
