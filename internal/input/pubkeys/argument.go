package pubkeys

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"rolekey/internal/input/usertext"
)

// Input is the key data that a command-line argument contains or refers to.
type Input struct {
	Path string // the file that was read; "-" for standard input, "" if the argument is the key itself
	Data []byte // raw content; not decoded as text, because OpenPGP keys may be binary
}

// Load returns the key data for the command-line argument arg: the content of a file if [FindFile]
// treats arg as a file name, and otherwise arg itself. It works for SSH, age and OpenPGP public keys. A
// file larger than limit bytes is refused. Input.Path is set even if reading the file fails.
func Load(arg string, stdin io.Reader, limit int64) (Input, error) {
	path, isFile := FindFile(arg)
	switch {
	case isFile && path != "":
		data, err := usertext.ReadBytes(path, stdin, limit)
		return Input{Path: path, Data: data}, err
	case isFile || strings.TrimSpace(arg) == "":
		return Input{}, errors.New("the value is empty")
	case isKeyText(arg) || keyPrefix().MatchString(arg):
		return Input{Data: []byte(arg)}, nil
	}
	return Input{}, unknownError{}
}

// FindFile decides whether arg refers to a file, and if so returns its path:
//
//   - "-" is standard input, and @FILE is always a file.
//   - Text that contains a key is never a file, even if somebody has put a file of that name into the
//     current directory.
//   - Any other text is a file if such a file exists, or if the text looks like a path.
func FindFile(arg string) (path string, isFile bool) {
	if path, ok := strings.CutPrefix(arg, "@"); ok && !isKeyText(path) {
		return path, true
	}
	if isKeyText(arg) {
		return "", false
	}
	if _, err := os.Lstat(arg); err == nil || errors.Is(err, fs.ErrPermission) || arg == "-" || looksLikePath(arg) {
		return arg, true
	}
	return "", false
}

// keyPrefix matches the beginning of a text that is meant as a key, even if it is damaged.
var keyPrefix = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\W*(?i:age1|ssh-|ecdsa-|sk-|openpgp:)`) })

// isKeyText reports whether an argument holds a public or private key. A key in the name of a
// file, as in keys/age1....txt, does not count.
func isKeyText(arg string) bool {
	if strings.ContainsAny(arg, "\r\n") || len(findTypes(arg)) > 0 {
		return true
	}
	return (otherKey().MatchString(arg) || IsPrivate([]byte(arg))) && (strings.Contains(arg, " ") || !looksLikePath(arg))
}

// looksLikePath reports whether text begins like a path (such as "./") or ends in a short file
// extension. Keys and secrets do not have that form.
func looksLikePath(text string) bool {
	for _, prefix := range []string{"/", "./", "../", "~/"} {
		if strings.HasPrefix(text, prefix) {
			return true
		}
	}
	n := len(filepath.Ext(text))
	return 1 < n && n <= len(".pub")+1 && !strings.Contains(text, " ")
}

// unknownError is the error for an argument that is neither a key nor a file. It does not quote
// the argument, which may be a secret.
type unknownError struct{}

func (unknownError) Error() string { return "this is no public key, and no file has this name" }

func (unknownError) Unwrap() error { return fs.ErrNotExist }
