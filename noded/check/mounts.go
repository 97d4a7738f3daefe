package check

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	ownMounts    = "/proc/self/mountinfo"
	systemMounts = "/proc/1/mountinfo" // the mounts as seen from outside noded's systemd sandbox
)

// mount is a line of mountinfo; see proc_pid_mountinfo(5).
type mount struct {
	id, parent string
	device     string // device number, as "major:minor"
	root       string // the directory within the file system that appears at the mount point
	point      string
	kind       string // the type of the file system
	source     string
	readOnly   bool     // this mount is read-only, even if its file system is not
	options    []string // superblock options, shared by all mounts of the file system
}

// mounts is the mount table of one mount namespace.
type mounts []mount

func readMounts(file string) (mounts, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("list mounts: %w", err)
	}
	return parseMounts(string(text)), nil
}

// parseMounts parses the text of a mountinfo file, skipping malformed lines.
func parseMounts(text string) (list mounts) {
	for line := range strings.Lines(text) {
		before, after, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		own, fs := strings.Split(before, " "), strings.Split(after, " ")
		if len(own) < 6 || len(fs) < 3 {
			continue
		}

		list = append(list, mount{
			id:       own[0],
			parent:   own[1],
			device:   own[2],
			root:     unescapeField(own[3]),
			point:    unescapeField(own[4]),
			kind:     fs[0],
			source:   unescapeField(fs[1]),
			readOnly: strings.HasPrefix(own[5], "ro"),
			options:  strings.Split(fs[2], ","),
		})
	}

	return list
}

// unescapeField replaces octal escapes such as \040.
func unescapeField(field string) string {
	var b strings.Builder
	for i := 0; i < len(field); i++ {
		if field[i] == '\\' && i+4 <= len(field) {
			if n, err := strconv.ParseUint(field[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		b.WriteByte(field[i])
	}
	return b.String()
}

// findChain returns the mounts along the given path, from the root mount to the mount that contains the
// file. The path must be free of symbolic links.
func (l mounts) findChain(path string) (chain mounts) {
	known := map[string]bool{}
	for _, m := range l {
		known[m.id] = true
	}

	for len(chain) < len(l) {
		next := -1
		for i, m := range l {
			follows := !known[m.parent] || m.parent == m.id
			if len(chain) > 0 {
				follows = m.parent == chain[len(chain)-1].id && m.parent != m.id
			}

			// Among mounts with the same parent, prefer the shortest mount point, because that mount
			// hides the ones on its subdirectories.
			if follows && isWithin(path, m.point) && (next < 0 || len(m.point) <= len(l[next].point)) {
				next = i
			}
		}

		if next < 0 {
			break
		}
		chain = append(chain, l[next])
	}

	return chain
}

// findHolder returns the mount that contains path, or the zero mount if there is none.
func (l mounts) findHolder(path string) mount {
	chain := l.findChain(path)
	if len(chain) == 0 {
		return mount{}
	}
	return chain[len(chain)-1]
}

// locatePath translates path, which lies under m's mount point, into a path from the root of m's file
// system.
func (m mount) locatePath(path string) string {
	return filepath.Join(m.root, strings.TrimPrefix(path, m.point))
}

// isWithin reports whether path is dir or lies below it.
func isWithin(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// resolvePath resolves the symbolic links in the longest existing prefix of path, and appends the rest
// unchanged.
func resolvePath(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if dir := filepath.Dir(path); dir != path {
		return filepath.Join(resolvePath(dir), filepath.Base(path))
	}
	return path
}
