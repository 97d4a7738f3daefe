package hooks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"unicode"

	"rolekey/internal/bounded"
)

// Limits on the number of scripts and the bytes of output in one reply to the master.
const (
	maxScripts      = 64
	maxScriptOutput = 2 << 10
	maxOutput       = 8 << 10
)

// script is a file in a hook's directory.
type script struct {
	name    string
	refused string // why the script must not be run; empty if it may run
}

// scriptName matches the valid names of scripts, as in run-parts(8). Backup files left by editors and
// package managers do not match.
var scriptName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9_-]+$`) })

func trustedOwners() map[uint32]bool {
	return map[uint32]bool{0: true, uint32(os.Geteuid()): true}
}

// find returns the scripts in the named subdirectory of h.dir, sorted by name. It ignores files that
// are not executable. Scripts that somebody other than root could have written are marked as refused.
func (h *Runner) find(folder string) []script {
	dir := filepath.Join(h.dir, folder)
	entries, err := os.ReadDir(dir) // ReadDir sorts by name
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) {
		return nil
	}
	if err != nil {
		return []script{{folder, fmt.Sprintf("cannot be read: %v", err)}}
	}

	for _, d := range append([]string{dir, h.dir}, h.above...) {
		if reason := h.unsafe(d, fs.FileMode.IsDir, "a directory"); reason != "" {
			return []script{{folder, fmt.Sprintf("directory %s %s", d, reason)}}
		}
	}

	var found []script
	for _, e := range entries {
		if !scriptName().MatchString(e.Name()) {
			continue
		}

		info, err := e.Info()
		if err != nil || (info.Mode().IsRegular() && info.Mode().Perm()&0o111 == 0) {
			continue // the file was just deleted, or is not executable
		}

		if len(found) == maxScripts {
			return append(found, script{folder, fmt.Sprintf("holds more than %d scripts; the others are not run", maxScripts)})
		}
		found = append(found, script{e.Name(), h.unsafe(filepath.Join(dir, e.Name()), fs.FileMode.IsRegular, "a regular file")})
	}

	return found
}

// unsafe checks the type, owner and mode of the file at path. It returns the reason for distrusting the
// file, or "" if the file is safe. The parameters kind and want are a test for the expected file
// type, and the name of that type for the message.
func (h *Runner) unsafe(path string, kind func(fs.FileMode) bool, want string) string {
	info, err := os.Lstat(path)
	if err != nil {
		return fmt.Sprintf("cannot be examined: %v", err)
	}

	st, ok := info.Sys().(*syscall.Stat_t)
	switch {
	case !kind(info.Mode()):
		return "is not " + want
	case !ok || !h.owners[st.Uid]:
		return "is not owned by root"
	case info.Mode().Perm()&0o022 != 0:
		return "is writable by others than its owner"
	}
	return ""
}

// notStarted turns err, the failure to execute the script at path, into a helpful message. The usual
// cause is a wrong "#!" line.
func notStarted(path string, err error) string {
	first := firstLine(path)
	switch {
	case !errors.Is(err, syscall.ENOENT) && !errors.Is(err, syscall.ENOEXEC):
		return err.Error()
	case strings.HasSuffix(first, "\r"), strings.HasPrefix(first, "\ufeff"):
		return "it was saved as Windows does, with a byte order mark or with \\r at the ends of lines: dos2unix converts it"
	case strings.HasPrefix(first, "#!"):
		return fmt.Sprintf("there is no program %q, which its first line names", strings.TrimSpace(first[2:]))
	}
	return "it is not a program for this machine, and does not begin with a line such as #!/bin/sh"
}

// firstLine returns the first line of a file, limited to the 256 bytes that the kernel reads of a "#!"
// line.
func firstLine(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	b, _ := bounded.ReadStart(f, 256) // ignore errors: a partial line is good enough
	line, _, _ := strings.Cut(string(b), "\n")
	return line
}

// output keeps the beginning of a script's output.
type output struct {
	mu       sync.Mutex
	captured []byte
	left     int
	more     bool
}

// Write implements io.Writer. It never fails, so that the script can continue.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := min(o.left, len(p))
	o.captured = append(o.captured, p[:n]...)
	o.left -= n
	o.more = o.more || n < len(p)
	return len(p), nil
}

// text returns the output without characters that could control a terminal.
func (o *output) text() string {
	o.mu.Lock()
	defer o.mu.Unlock()

	text := strings.Map(func(r rune) rune {
		if r != '\n' && r != '\t' && !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(string(o.captured), "?"))

	text = strings.TrimSpace(text)
	if o.more {
		text += " …"
	}
	return text
}
