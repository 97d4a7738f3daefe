package machinecheck

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	ownMounts    = "/proc/self/mountinfo"
	systemMounts = "/proc/1/mountinfo" // outside of the sandbox
)

// mount is a line of mountinfo; see proc_pid_mountinfo(5).
type mount struct {
	id, parent string
	device     string // major:minor
	root       string // the path in the file system that is mounted
	point      string
	kind       string // the type of the file system
	source     string
	readOnly   bool     // this mount is
	options    []string // of the file system
}

// mounts are the mounts of one namespace.
type mounts []mount

func readMounts(file string) (mounts, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("list mounts: %w", err)
	}
	return parseMounts(string(text)), nil
}

// parseMounts leaves out lines of another form.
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

// findChain returns the mounts that a lookup of the path passes, beginning with the root. The
// last one holds the path. The path must have no symbolic links.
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
			// A mount on a higher folder hides those below it.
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

// findHolder returns the mount that holds a path; zero if there is none.
func (l mounts) findHolder(path string) mount {
	chain := l.findChain(path)
	if len(chain) == 0 {
		return mount{}
	}
	return chain[len(chain)-1]
}

// locatePath returns where in its file system the mount has a path.
func (m mount) locatePath(path string) string {
	return filepath.Join(m.root, strings.TrimPrefix(path, m.point))
}

// isWithin reports whether a path is the folder or lies below it.
func isWithin(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// resolvePath follows the symbolic links in that part of a path which exists.
func resolvePath(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if dir := filepath.Dir(path); dir != path {
		return filepath.Join(resolvePath(dir), filepath.Base(path))
	}
	return path
}
