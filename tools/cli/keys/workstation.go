package keys

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
	"rolekey/seal"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// unlocker holds the options --identity and --as: the private key file and the administrator name with
// which a person unlocks nodes.
type unlocker struct{ identity, as string }

// otherKeyError says that the user's key has decrypted no copy of a lock key.
type otherKeyError string

// Error implements error.
func (e otherKeyError) Error() string { return string(e) }

// maxUnlockers is the maximum length of a node's list of the people who can unlock it.
const maxUnlockers = 500

// addUnlockers adds to an otherKeyError who can unlock the node, according to remarks, the node's
// standard error. Other errors are returned unchanged.
func addUnlockers(err error, remarks string) error {
	if !errors.As(err, new(otherKeyError)) {
		return err
	}

	hint := "a key that was added while the node was locked or off cannot unlock it yet"
	if names := textform.ParseUnlockers(remarks); names != "" {
		hint += "; these can: " + safetext.Shorten(safetext.Line(names), maxUnlockers)
	}
	return fmt.Errorf("%w\nhint: %s", err, hint)
}

// unlockNodes unlocks nodes from a workstation, through ssh.
func unlockNodes(ctx context.Context, a *core.App, nodes []string, u unlocker) error {
	open := func(ctx context.Context, copies []string) (cluster.Secret, error) { return openWithGPG(ctx, a, copies) }
	if u.identity != "" {
		key, err := core.ReadIdentity(a, u.identity)
		if err != nil {
			return err
		}
		defer key.ClearKeys()
		open = func(_ context.Context, copies []string) (cluster.Secret, error) {
			text, err := key.DecryptFile(copies)
			switch {
			case !errors.Is(err, recipients.ErrOtherIdentity):
			case slices.ContainsFunc(copies, core.IsPGP):
				err = otherKeyError("its lock key is not encrypted to this identity; for an OpenPGP key, leave out --identity")
			default:
				err = otherKeyError("its lock key is not encrypted to this identity")
			}
			return text, err
		}
	}

	name := u.as
	if name == "" {
		name = "*"
	}
	return visitNodes(a, nodes, "unlocked", func(node string) (string, error) { return unlockNode(ctx, node, name, open) })
}

// visitNodes calls the given function for each node and prints the results. It continues after a
// failure, and returns an error at the end. The argument "done" is the word for the action in that
// error, such as "unlocked".
func visitNodes(a *core.App, nodes []string, done string, visit func(node string) (said string, err error)) error {
	a.WarnOfUnusedConnection("the command logs in to each node with ssh")

	failed := 0
	for _, node := range nodes {
		said, err := visit(node)
		if err != nil {
			failed++
			fmt.Fprintf(a.Err, "%s: %s\n", safetext.Line(node), console.EscapeBlock(err.Error()))
			if strings.Contains(node, ",") {
				fmt.Fprintln(a.Err, "hint: separate the names of nodes with spaces, not with commas")
			}
			continue
		}
		a.PrintData("%s: %s", node, said)
	}

	if failed > 0 {
		return &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf("%d of %d node(s) could not be %s", failed, len(nodes), done)}
	}
	return nil
}

// unlockNode fetches a node's encrypted lock key over SSH, decrypts it with the given function, and
// sends the decrypted key back to the node.
func unlockNode(ctx context.Context, node, name string, open func(context.Context, []string) (cluster.Secret, error)) (said string, err error) {
	text, remarks, err := rootShell(ctx, node, "rolekey cluster unlock --sealed "+safetext.QuoteWordAlways(name), nil)
	if err != nil {
		return "", err
	}

	copies := splitArmoredFiles(text)
	if len(copies) == 0 {
		return "", errors.New("it sent no encrypted lock key")
	}

	key, err := open(ctx, copies)
	if err != nil {
		return "", addUnlockers(err, remarks)
	}
	defer clear(key.Reveal())

	if !isLockKey(key) {
		return "", errors.New("it sent something encrypted that is no lock key. " +
			"You have decrypted it, and it was not sent back. Find out who is root on that machine")
	}

	text, _, err = rootShell(ctx, node, "rolekey cluster unlock -", key.Reveal())
	return lastLine(text), err
}

// lastLine returns the last line of the output of ssh, which is the remote command's answer. Earlier
// lines were printed during the login.
func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// isLockKey reports whether a decrypted text is a well-formed lock key of any node. The user's
// workstation decrypts what a node sends, and sends the result back. Without this check, root on a node
// could send any file that is encrypted to the user, and would get it back decrypted.
func isLockKey(text cluster.Secret) bool {
	_, err := seal.ParseLockKey(text.Reveal(), seal.Context{})
	return err == nil || errors.Is(err, seal.ErrLockForeign)
}

// rootShell runs a command as root on a node, and returns the command's standard output and standard
// error. The target has the form [USER@]NODE. rootShell chooses the login account in the same way as
// --via. ssh may prompt the user on the terminal.
func rootShell(ctx context.Context, target, command string, stdin []byte) (stdout, stderr string, _ error) {
	user, node, hasUser := strings.Cut(target, "@")
	accounts := []string{user}
	if !hasUser {
		node = target
		accounts = client.ListAccounts(ctx, target, "")
	}

	var failures []error
	for _, account := range accounts {
		var out, problem core.LimitedBuffer
		cmd := exec.CommandContext(ctx, "ssh", "-T", "--", account+"@"+node, client.FormatAsRoot(account, command))
		cmd.Stdin = bytes.NewReader(stdin)
		cmd.Stderr = &problem
		cmd.WaitDelay = core.ProcessWait

		prompts, err := client.AllowPrompts(cmd)
		if err != nil {
			return "", "", err
		}
		cmd.Stdout = prompts.EndLoginAtOutput(&out)
		err = cmd.Run()
		prompts.Close()
		if err == nil {
			return out.Kept.String(), problem.Kept.String(), nil
		}

		said := strings.TrimSpace(strings.ReplaceAll(problem.Kept.String(), "\r\n", "\n"))
		failures = append(failures, errors.New(cmp.Or(said, "ssh: "+err.Error())))
		if !client.DependsOnAccount(account, cmd.ProcessState.ExitCode(), said) {
			break
		}
	}

	return "", "", errors.Join(failures...)
}

// splitArmoredFiles extracts the ASCII-armored blocks from text. Each block is one encrypted file.
func splitArmoredFiles(text string) (files []string) {
	for {
		at := strings.Index(text, "-----BEGIN ")
		if at < 0 {
			return files
		}
		text = text[at:]

		end := strings.Index(text, "\n-----END ")
		if end < 0 {
			return files
		}

		end += 1 + strings.IndexByte(text[end+1:]+"\n", '\n')
		files = append(files, text[:end]+"\n")
		text = text[end:]
	}
}

// openWithGPG runs gpg on each OpenPGP message in files, and returns the content of the first one that
// the user's keys can decrypt.
func openWithGPG(ctx context.Context, a *core.App, files []string) (cluster.Secret, error) {
	said := "its lock key is not encrypted to an OpenPGP key: give --identity FILE, your age identity or SSH private key"
	for _, file := range files {
		if !core.IsPGP(file) {
			continue
		}
		plain, err := core.DecryptWithGPG(ctx, []byte(file))
		if err == nil {
			return cluster.NewSecret(plain), nil
		}
		said = err.Error()
	}
	return cluster.Secret{}, otherKeyError(said)
}
