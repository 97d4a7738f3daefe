package sshkeys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"rolekey/internal/atomicfile"
)

// nobody is an address from which no connection comes. The drop-in for sshd does
// not apply to it. So if sshd is asked about a connection from there, it answers
// what is configured apart from the drop-in.
const nobody = "0.0.0.0"

// KeyCommand is the program that sshd runs to get the keys of an account
// (AuthorizedKeysCommand in sshd_config(5)), and the drop-in that configures it.
type KeyCommand struct {
	Account string   // whose logins; it also runs the command
	Program string   // absolute path
	Args    []string // literal ones; user, type and key follow as sshd's tokens
}

// Line returns the command as it stands in the configuration of sshd, and as sshd
// -T prints it.
func (c KeyCommand) Line() (string, error) {
	if !filepath.IsAbs(c.Program) {
		return "", fmt.Errorf("program %q: want an absolute path", c.Program)
	}
	words := []string{"/" + quoteWord(c.Program[1:])} // sshd wants a slash first
	for _, a := range c.Args {
		words = append(words, quoteWord(strings.ReplaceAll(a, "%", "%%")))
	}
	for _, w := range words {
		if strings.ContainsFunc(w, func(r rune) bool { return r < ' ' || r == 0x7f }) || strings.ContainsAny(strings.Trim(w, `/"`), `"\'#`) {
			return "", fmt.Errorf("%q: sshd's configuration cannot hold quotes, backslashes, number signs and control characters", w)
		}
	}
	return strings.Join(append(words, "%u", "%t", "%k"), " "), nil
}

func quoteWord(w string) string {
	if w != "" && !strings.Contains(w, " ") {
		return w
	}
	return `"` + w + `"`
}

// Render returns the drop-in's text.
func (c KeyCommand) Render() ([]byte, error) {
	line, err := c.Line()
	if err == nil && !userName().MatchString(c.Account) {
		err = fmt.Errorf("user name %.40q: want letters, digits, dots, hyphens and underscores", c.Account)
	}
	if err != nil {
		return nil, fmt.Errorf("make sshd configuration: %w", err)
	}
	var out bytes.Buffer
	out.WriteString("# Written by Rolekey, since the cluster says --ssh-authorize=command. Changes are\n" +
		"# lost. Nobody connects from " + nobody + ": with it Rolekey asks sshd what else is set.\n")
	fmt.Fprintf(&out, "Match User %s Address *,!%s\n", c.Account, nobody)
	fmt.Fprintf(&out, "\tAuthorizedKeysCommand %s\n\tAuthorizedKeysCommandUser %s\n", line, c.Account)
	return out.Bytes(), nil
}

// WriteDropIn writes sshd's drop-in durably. Its folder must exist, because it
// belongs to sshd.
func WriteDropIn(path string, text []byte) error {
	if err := writeLabeled(path, text, atomicfile.Durable(0o644)); err != nil {
		return fmt.Errorf("write sshd configuration: %w", err)
	}
	return nil
}

// HasDropIn reports whether the drop-in holds exactly this text.
func HasDropIn(path string, text []byte) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	old, err := readBounded(path)
	return err == nil && bytes.Equal(old, text)
}

// KeySource is where sshd gets the keys of an account, apart from files.
type KeySource struct {
	Command string // as configured; "": none
	User    string // who runs it
	PidFile string // "": none
}

// ProbeKeySource asks sshd where it gets the keys for logins to the account, with
// the drop-in or as if that did not exist. args go before the other arguments.
//
// Deprecated: Use the methods of [SSHD].
func ProbeKeySource(ctx context.Context, sshd, account string, dropIn bool, args ...string) (KeySource, error) {
	l := Login{User: account}
	if !dropIn {
		l = l.Besides()
	}
	c, err := ProbeConfig(ctx, sshd, l, args...)
	return c.Source, err
}

// Besides returns the same login from an address to which the drop-in does not
// apply.
func (l Login) Besides() Login {
	l.From = netip.MustParseAddr(nobody)
	l.Host = ""
	if !l.To.IsValid() {
		l.To = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return l
}

func parseKeySource(sshdT string) KeySource {
	var s KeySource
	for text := range strings.Lines(sshdT) {
		key, value, _ := strings.Cut(strings.TrimSpace(text), " ")
		if value == "none" {
			value = ""
		}
		switch strings.ToLower(key) {
		case "authorizedkeyscommand":
			s.Command = value
		case "authorizedkeyscommanduser":
			s.User = value
		case "pidfile":
			s.PidFile = value
		}
	}
	return s
}

// CheckProgram returns an error if sshd would refuse to run a program: the program
// and all folders above it must belong to root, and nobody else may write them.
func CheckProgram(path string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("sshd cannot run the program: %w", err)
	}
	for p := path; ; p = filepath.Dir(p) {
		info, err := os.Stat(p)
		if err != nil {
			return fmt.Errorf("sshd cannot run %s: %w", path, err)
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid != 0 {
			return fmt.Errorf("sshd will not run %s: %s must belong to root", path, p)
		}
		if info.Mode()&0o022 != 0 {
			return fmt.Errorf("sshd will not run %s: only root may have write access to %s", path, p)
		}
		if p == path && !info.Mode().IsRegular() {
			return fmt.Errorf("sshd will not run %s: it is not a file", path)
		}
		if p == filepath.Dir(p) {
			return nil
		}
	}
}

// MissingDir reports whether the folder of sshd's drop-ins is missing.
func MissingDir(dropIn string) bool {
	_, err := os.Stat(filepath.Dir(dropIn))
	return errors.Is(err, fs.ErrNotExist)
}
