package sshkeys

import (
	"bytes"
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

// excludedAddr is an address from which no real connection can come. Rolekey's drop-in file for
// AuthorizedKeysCommand does not apply to logins from this address. Querying sshd about such a login
// therefore shows what the configuration would be without the drop-in file.
const excludedAddr = "0.0.0.0"

// KeyCommand describes the program that sshd runs to look up an account's keys (AuthorizedKeysCommand
// in sshd_config(5)). Render generates the drop-in file that configures it.
type KeyCommand struct {
	Account string   // account whose logins use the command; sshd also runs it as this account
	Program string   // absolute path
	Args    []string // fixed arguments; the user name, key type and key (%u %t %k) are appended
}

// Line returns the value of AuthorizedKeysCommand, as it is written in sshd's configuration and printed
// by sshd -T.
func (c KeyCommand) Line() (string, error) {
	if !filepath.IsAbs(c.Program) {
		return "", fmt.Errorf("program %q: want an absolute path", c.Program)
	}

	words := []string{"/" + quoteWord(c.Program[1:])} // sshd requires a leading slash, so keep it outside any quotes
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

// Render returns the text of an sshd drop-in file that sets c as the account's AuthorizedKeysCommand.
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
		"# lost. Nobody connects from " + excludedAddr + ": with it Rolekey asks sshd what else is set.\n")
	fmt.Fprintf(&out, "Match User %s Address *,!%s\n", c.Account, excludedAddr)
	fmt.Fprintf(&out, "\tAuthorizedKeysCommand %s\n\tAuthorizedKeysCommandUser %s\n", line, c.Account)
	return out.Bytes(), nil
}

// WriteDropIn durably writes an sshd drop-in configuration file. It does not create the parent
// directory, because that belongs to sshd.
func WriteDropIn(path string, text []byte) error {
	if err := writeLabeled(path, text, atomicfile.Durable(0o644)); err != nil {
		return fmt.Errorf("write sshd configuration: %w", err)
	}
	return nil
}

// HasDropIn reports whether path is a regular file whose content is exactly text.
func HasDropIn(path string, text []byte) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	old, err := atomicfile.ReadPlain(path, maxKeyFile)
	return err == nil && bytes.Equal(old, text)
}

// KeySource holds sshd's settings for looking up authorized keys with a command, and the path of sshd's
// PID file.
type KeySource struct {
	Command string // value of AuthorizedKeysCommand; empty if there is none
	User    string // value of AuthorizedKeysCommandUser
	PidFile string // path of sshd's PID file; empty if there is none
}

// Besides returns a copy of l with a source address that Rolekey's AuthorizedKeysCommand drop-in file
// excludes. Querying sshd about that login shows the configuration without the file.
func (l Login) Besides() Login {
	l.From = netip.MustParseAddr(excludedAddr)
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

// CheckProgram returns an error if sshd would refuse to run path as an AuthorizedKeysCommand. The
// program and all its parent directories must be owned by root and writable by no one else.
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

// MissingDir reports whether the parent directory of the sshd drop-in file dropIn does not exist.
func MissingDir(dropIn string) bool {
	_, err := os.Stat(filepath.Dir(dropIn))
	return errors.Is(err, fs.ErrNotExist)
}
